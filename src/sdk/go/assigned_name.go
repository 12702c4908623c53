package licraft

// A host name that the network assigns, and the directories that older agents have named after one.
// ../processes.md has the rules.

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

const machinePrefix = "machine-"

// Variables, so that tests can replace them.
var (
	hostNameFile    = "/etc/hostname"
	transientIDFile = "/run/machine-id"
)

// hostSubstitute stands for the host in the name of a directory. It is empty unless the network assigns the host name.
func hostSubstitute() string {
	if runtime.GOOS != "linux" || hasStaticName() {
		return ""
	}
	code := ownMachineCode()
	// A diskless host gets a new ID at each boot, so its name is the better choice.
	if _, err := os.Stat(transientIDFile); err == nil || code == "" {
		return ""
	}
	return machinePrefix + lowerASCII(code[:len("0000-0000")])
}

func hasStaticName() bool {
	content, err := os.ReadFile(hostNameFile)
	if err != nil {
		return false
	}
	for _, line := range strings.Split(string(content), "\n") {
		name := strings.TrimSpace(line)
		if name != "" && name[0] != '#' && name != "localhost" && name != "localhost.localdomain" {
			return true
		}
	}
	return false
}

// splitFolder returns the two sides of PID@HOST. The host is empty for a substitute, and for another form of name.
func splitFolder(path string) (product, host string) {
	product, host, _ = strings.Cut(filepath.Base(path), "@")
	if strings.HasPrefix(host, machinePrefix) {
		return product, ""
	}
	return product, host
}

// formerName is the host name in the directory that folder has taken over, or empty.
func formerName(folder string) string {
	if target, err := os.Readlink(folder); err == nil {
		folder = target
	}
	_, host := splitFolder(folder)
	return host
}

// takeOver returns the directory to use for folder, which has the substitute. present has the present host name instead.
func takeOver(folder, present string) string {
	if _, err := os.Stat(folder); !errors.Is(err, os.ErrNotExist) {
		return folder
	}
	// The user has deleted the directory behind the link, and no new one could be made through it.
	if _, err := os.Readlink(folder); err == nil && os.Remove(folder) != nil {
		return folder
	}
	former := bestCandidate(present)
	if former == "" {
		return folder
	}
	// Another process may have been faster.
	if err := os.Symlink(filepath.Base(former), folder); err == nil || errors.Is(err, os.ErrExist) {
		return folder
	}
	return former
}

// candidate is a directory that can be taken over.
type candidate struct {
	path string
	// In the order of their importance.
	hasBorrowed, isRegistered, hasPresentName bool
	saved                                     time.Time
}

func (c candidate) isBetter(other candidate) bool {
	switch {
	case c.hasBorrowed != other.hasBorrowed:
		return c.hasBorrowed
	case c.isRegistered != other.isRegistered:
		return c.isRegistered
	case c.hasPresentName != other.hasPresentName:
		return c.hasPresentName
	}
	return c.saved.After(other.saved)
}

// bestCandidate is empty if there is none, or if the parent cannot be read.
func bestCandidate(present string) string {
	parent := filepath.Dir(present)
	entries, err := os.ReadDir(parent)
	if err != nil {
		return ""
	}
	ownProduct, _ := splitFolder(present)
	// In a shared home directory, the others belong to other hosts.
	isLocal := isLocalFileSystem(parent)
	var best candidate
	for _, entry := range entries {
		path := filepath.Join(parent, entry.Name())
		product, host := splitFolder(path)
		if product != ownProduct || host == "" || !isLocal && path != present || !hasStateOrBorrower(path) {
			continue
		}
		if next := inspect(path, path == present); best.path == "" || next.isBetter(best) {
			best = next
		}
	}
	return best.path
}

func inspect(path string, hasPresentName bool) candidate {
	anyProduct := Config{Root: anyVendor, Clock: SystemClock}
	c := candidate{path: path, isRegistered: anyProduct.peek(path, nil).state != nil, hasPresentName: hasPresentName}
	for _, directory := range borrowerPaths(path) {
		c.hasBorrowed = c.hasBorrowed || anyProduct.peek(directory, nil).hasBorrowed
	}
	if info, err := os.Stat(filepath.Join(path, stateFile)); err == nil {
		c.saved = info.ModTime()
	}
	return c
}
