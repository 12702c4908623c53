package licraft

import (
	"os"
	"path/filepath"
	"testing"
)

// laptop has this content of /etc/hostname, and returns the parent of its state directories.
func laptop(t *testing.T, staticName string) string {
	parent := filepath.Join(newMachine(t, "5f0c1a7e9b2d4c68a3e1f7b04d6c8e92"), "licraft")
	nameFile, idFile := hostNameFile, transientIDFile
	t.Cleanup(func() { hostNameFile, transientIDFile = nameFile, idFile })
	hostNameFile = filepath.Join(t.TempDir(), "hostname")
	transientIDFile = hostNameFile + ".id"
	must(t, os.WriteFile(hostNameFile, []byte(staticName), 0o600))
	return parent
}

func TestOnlyAnAssignedNameIsLeftOut(t *testing.T) {
	for content, expected := range map[string]string{"": "machine-b028-6d58", "# lab\n localhost\n": "machine-b028-6d58", "lab\n": ""} {
		laptop(t, content)
		hasName := describeMachine(false) != machineDigits()+"\n"
		if got := hostSubstitute(); got != expected || hasName != (expected == "") {
			t.Errorf("%q: got %q and %q", content, got, describeMachine(false))
		}
	}
	laptop(t, "")
	must(t, os.WriteFile(transientIDFile, nil, 0o600))
	if got := hostSubstitute(); got != "" {
		t.Errorf("a diskless host has %q", got)
	}
}

func TestTheDirectoryWithTheBorrowedSeatIsTakenOver(t *testing.T) {
	parent := laptop(t, "")
	office := filepath.Join(parent, "P@office-17")
	storeProduct(t, borrowerPath(office, 1), borrowSolver)
	storeProduct(t, filepath.Join(parent, "P@"+fileName(lowerASCII(hostName()))), func(*state) {})
	storeProduct(t, filepath.Join(parent, "Q@home"), borrowSolver)
	if !isLocalFileSystem(parent) {
		t.Skip("other hosts could share the temporary directory")
	}
	a := openSolver(t, Config{})
	a.state.Root = []byte("root")
	a.state.HasOwnSN = false
	a.state.UDI.SN = "0123456789abcdef"
	former := a.formerMachines()
	if a.Count("SOLVER") != 1 || len(former) != 2 || former[1] != a.machineHash(machineDigits()+"\noffice-17") {
		t.Errorf("it has %d seats, and the former machines %v", a.Count("SOLVER"), former)
	}
	must(t, a.Close())

	must(t, os.RemoveAll(office))
	openForTest(t, Config{PID: "P", Root: anyVendor})
}
