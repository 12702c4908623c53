package licraft

// The hash by which a license per device counts machines, and the code by which a license file names one.
// proto/product.md and proto/license-file.md define them.

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"runtime"
	"strings"
)

// defaultSNBytes is the length of a random serial number, which is stored in hexadecimal digits.
const defaultSNBytes = 8

func defaultSN() (string, error) {
	serial, err := random(defaultSNBytes)
	return hex.EncodeToString(serial), err
}

// MachineCode is the code of this machine, for which a vendor issues a license file. It is the same for every user and
// product. It fails if the machine has no ID, as in some containers.
func MachineCode() (string, error) {
	if code := ownMachineCode(); code != "" {
		return code, nil
	}
	return "", fail(CodeInvalid, "the machine code: this machine has no machine ID; in a container, mount /etc/machine-id of the host")
}

// ownMachineCode is empty if the machine has no ID.
func ownMachineCode() string {
	if id := machineDigits(); id != "" {
		return machineCodeOf(id)
	}
	return ""
}

func machineCodeOf(id string) string {
	sum := sha256.Sum256([]byte("licraft machine code\n" + lowerASCII(id)))
	// The last group reveals a typing error.
	check := sha256.Sum256(sum[:8])
	return fmt.Sprintf("%X-%X-%X-%X-%X", sum[0:2], sum[2:4], sum[4:6], sum[6:8], check[:2])
}

// readMachineID is a variable, so that tests can replace it.
var readMachineID = machineID

// machineDigits is the ID of the machine in hexadecimal digits, or empty.
func machineDigits() string {
	id := strings.ReplaceAll(strings.TrimSpace(readMachineID()), "-", "")
	if strings.Trim(id, "0123456789abcdefABCDEF") != "" {
		return ""
	}
	return id
}

// hostName is empty if the machine has none that the server would take.
func hostName() string {
	if host, err := os.Hostname(); err == nil && isName(host) {
		return host
	}
	return ""
}

// describeMachine returns the ID and the name of the machine on two lines, or nothing. Clones of a disk image have the
// same ID, but different names.
func describeMachine(hidesHost bool) string {
	id := machineDigits()
	host := hostName()
	// A Mac's ID belongs to its hardware, and its name changes with the network.
	isAssigned := runtime.GOOS == "darwin" || hostSubstitute() != ""
	switch {
	case isAssigned && id != "":
		return id + "\n"
	// Without a secret ID, the name could be guessed from the hash.
	case isAssigned, host == "", id == "" && hidesHost:
		return ""
	}
	return id + "\n" + host
}

// addMachine sets the fields by which the server tells machines apart.
func (a *Agent) addMachine(p object) {
	p.optional("machine", a.machineHash(a.machine))
	if former := a.formerMachines(); len(former) > 0 {
		p["former_machines"] = former
	}
}

// machineHash is empty if the product has its own serial number. It differs for each vendor, so it cannot link their
// products.
func (a *Agent) machineHash(machine string) string {
	// A pool query can come before the first signed response.
	roots := a.root.fingerprints()
	if a.state.Root != nil {
		roots = []fingerprint{sha256.Sum256(a.state.Root)}
	}
	if machine == "" || len(roots) != 1 || a.hasOwnSN() {
		return ""
	}
	text := fmt.Sprintf("licraft machine\n%x\n%s", roots[0][:], machine)
	sum := sha256.Sum256([]byte(lowerASCII(text)))
	return hex.EncodeToString(sum[:16])
}

// formerMachines are the hashes that older agents have sent under the names that the network has assigned.
func (a *Agent) formerMachines() (hashes []string) {
	if a.machineHash(a.machine) == "" || hostSubstitute() == "" {
		return nil
	}
	names := appendText(nil, hostName())
	// Without a default directory, the product has taken none over.
	if folder, err := a.config.defaultFolder(); err == nil {
		names = appendText(names, formerName(folder))
	}
	for _, name := range names {
		hashes = append(hashes, a.machineHash(machineDigits()+"\n"+name))
	}
	return union(hashes)
}

// hasOwnSN also knows a serial number that only an earlier process has set.
func (a *Agent) hasOwnSN() bool {
	if a.config.Ephemeral {
		return false
	}
	serial, err := hex.DecodeString(a.state.UDI.SN)
	looksRandom := err == nil && len(serial) == defaultSNBytes
	return a.config.SN != "" || a.state.HasOwnSN || !looksRandom
}

// lowerASCII leaves other letters alone, so that all SDKs get the same result.
func lowerASCII(text string) string {
	return strings.Map(func(letter rune) rune {
		if 'A' <= letter && letter <= 'Z' {
			return letter - 'A' + 'a'
		}
		return letter
	}, text)
}
