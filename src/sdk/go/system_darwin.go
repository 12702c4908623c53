package licraft

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"
)

// sinceBoot uses the date of the boot. The kernel moves that date when someone sets the clock.
func sinceBoot() (time.Duration, error) {
	text, err := syscall.Sysctl("kern.boottime")
	if err != nil {
		return 0, err
	}
	var timeval [16]byte
	copy(timeval[:], text)
	seconds, micros := binary.LittleEndian.Uint64(timeval[:]), binary.LittleEndian.Uint32(timeval[8:])
	return time.Since(time.Unix(int64(seconds), int64(micros)*1000)), nil
}

// bootID differs after each start of the machine. It is empty if the system does not tell.
func bootID() string {
	id, err := syscall.Sysctl("kern.bootsessionuuid")
	if err != nil {
		return ""
	}
	return id
}

// machineID is the hardware UUID. It is empty if the system does not tell.
func machineID() string {
	var uuid [16]byte
	wait := syscall.Timespec{Sec: 1}
	if _, _, errno := syscall.Syscall(syscall.SYS_GETHOSTUUID, uintptr(unsafe.Pointer(&uuid)), uintptr(unsafe.Pointer(&wait)), 0); errno != 0 {
		return ""
	}
	return hex.EncodeToString(uuid[:])
}

// stateHome is where programs keep a user's state. It is no absolute path if the user has no home directory.
func stateHome() string { return filepath.Join(os.Getenv("HOME"), "Library", "Application Support") }

// licenseDirectory has the license files of all users.
func licenseDirectory() string { return "/Library/Application Support/licraft/licenses" }

// isLocalFileSystem matters only on Linux, where a directory can be taken over.
func isLocalFileSystem(string) bool { return false }
