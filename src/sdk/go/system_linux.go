package licraft

import (
	"bytes"
	"os"
	"path/filepath"
	"syscall"
	"time"
	"unsafe"
)

// sinceBoot reads CLOCK_BOOTTIME. The monotonic clock of Go stops in sleep.
func sinceBoot() (time.Duration, error) {
	const clockBoottime = 7
	var now syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0); errno != 0 {
		return 0, errno
	}
	return time.Duration(now.Nano()), nil
}

// bootID differs after each start of the machine. It is empty if the system does not tell.
func bootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return string(bytes.TrimSpace(id))
}

// machineID is the one that the system got at its installation. A container may have none.
func machineID() string {
	for _, path := range []string{"/etc/machine-id", "/var/lib/dbus/machine-id"} {
		if id, err := os.ReadFile(path); err == nil {
			return string(id)
		}
	}
	return ""
}

// stateHome is where programs keep a user's state. It is no absolute path if the user has no home directory.
func stateHome() string {
	if chosen := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(chosen) {
		return chosen
	}
	return filepath.Join(os.Getenv("HOME"), ".local", "state")
}

// licenseDirectory has the license files of all users.
func licenseDirectory() string { return "/etc/licraft-licenses" }

// isLocalFileSystem tells whether no other host can have written the directory.
func isLocalFileSystem(directory string) bool {
	var about syscall.Statfs_t
	if syscall.Statfs(directory, &about) != nil {
		return false
	}
	switch uint32(about.Type) {
	// ext2 to ext4, XFS, Btrfs, ZFS, F2FS, eCryptfs, overlay and tmpfs.
	case 0xEF53, 0x58465342, 0x9123683E, 0x2FC12FC1, 0xF2F52010, 0xF15F, 0x794C7630, 0x01021994:
		return true
	}
	return false
}
