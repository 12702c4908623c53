package licraft

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

var (
	kernel32           = syscall.NewLazyDLL("kernel32.dll")
	getTickCount64     = kernel32.NewProc("GetTickCount64")
	lockFileEx         = kernel32.NewProc("LockFileEx")
	unlockRange        = kernel32.NewProc("UnlockFile")
	moveFileEx         = kernel32.NewProc("MoveFileExW")
	querySystem        = syscall.NewLazyDLL("ntdll.dll").NewProc("NtQuerySystemInformation")
	advapi32           = syscall.NewLazyDLL("advapi32.dll")
	descriptorFromText = advapi32.NewProc("ConvertStringSecurityDescriptorToSecurityDescriptorW")
	getUserName        = advapi32.NewProc("GetUserNameW")
)

const (
	sharingViolation = syscall.Errno(32)
	lockViolation    = syscall.Errno(33)
	deletePending    = syscall.Errno(303)
	mappedFile       = syscall.Errno(1224)
	// How long a reader or a virus scanner can have a file open.
	longWait = 2 * time.Second
	// Enough for a rename, during which Windows denies access. It is short, because a lasting denial looks the same.
	shortWait = 100 * time.Millisecond
)

// sinceBoot runs on in sleep and in hibernation.
func sinceBoot() (time.Duration, error) {
	low, high, _ := getTickCount64.Call() // It cannot fail.
	if unsafe.Sizeof(low) == 4 {
		return duration(int64(high)<<32 | int64(low)), nil
	}
	return duration(int64(low)), nil
}

// bootID is the date of the boot. Windows moves it when someone sets the clock, and tells by how much.
func bootID() string {
	const timeOfDay = 3
	var times struct{ boot, _, _, _, moved, _ int64 }
	if status, _, _ := querySystem.Call(timeOfDay, uintptr(unsafe.Pointer(&times)), unsafe.Sizeof(times), 0); status != 0 {
		return ""
	}
	return strconv.FormatInt(times.boot-times.moved, 10)
}

func bootNumber(id string) (uint64, error) { return strconv.ParseUint(id, 10, 64) }

// loginName is the logon name, without its domain. user.Current would wait for a domain controller, and anybody can
// change USERNAME.
func loginName() string {
	var text [257]uint16
	size := uint32(len(text))
	ok, _, _ := getUserName.Call(uintptr(unsafe.Pointer(&text[0])), uintptr(unsafe.Pointer(&size)))
	if name := syscall.UTF16ToString(text[:]); ok != 0 && isName(name) {
		return name
	}
	return ""
}

// machineID is the one that Windows got at its installation. It is empty if the system does not tell.
func machineID() string {
	var key syscall.Handle
	// A 32-bit product would otherwise see another key, which lacks the value.
	const access = syscall.KEY_QUERY_VALUE | syscall.KEY_WOW64_64KEY
	if syscall.RegOpenKeyEx(syscall.HKEY_LOCAL_MACHINE, syscall.StringToUTF16Ptr(`SOFTWARE\Microsoft\Cryptography`), 0, access, &key) != nil {
		return ""
	}
	defer syscall.RegCloseKey(key)
	var text [128]uint16
	var kind uint32
	size := uint32(unsafe.Sizeof(text))
	err := syscall.RegQueryValueEx(key, syscall.StringToUTF16Ptr("MachineGuid"), nil, &kind, (*byte)(unsafe.Pointer(&text)), &size)
	if err != nil || kind != syscall.REG_SZ {
		return ""
	}
	return syscall.UTF16ToString(text[:])
}

// stateHome is where programs keep a user's state, or empty. A roaming profile does not copy it to other machines.
func stateHome() string { return os.Getenv("LOCALAPPDATA") }

// licenseDirectory has the license files of all users. It is empty if the environment does not tell.
func licenseDirectory() string {
	if data := os.Getenv("ProgramData"); filepath.IsAbs(data) {
		return filepath.Join(data, "licraft", "licenses")
	}
	return ""
}

// isLocalFileSystem matters only on Linux, where a directory can be taken over.
func isLocalFileSystem(string) bool { return false }

// extended adds the prefix \\?\, without which Windows refuses more than 259 characters.
func extended(path string) (string, error) {
	// After the prefix, Windows resolves neither / nor "..". This call does.
	path, err := filepath.Abs(path)
	switch {
	case err != nil, strings.HasPrefix(path, `\\?\`), strings.HasPrefix(path, `\\.\`):
		return path, err
	case strings.HasPrefix(path, `\\`):
		return `\\?\UNC` + path[1:], nil
	}
	return `\\?\` + path, nil
}

func widePath(path string) (*uint16, error) {
	path, err := extended(path)
	if err != nil {
		return nil, err
	}
	return syscall.UTF16PtrFromString(path)
}

// privateRights are for this user, the system and administrators, and inherit nothing.
// The owner of the file will not do: for an elevated process, that is a group.
func privateRights() (*uint16, error) {
	token, err := syscall.OpenCurrentProcessToken()
	if err != nil {
		return nil, err
	}
	defer token.Close()
	user, err := token.GetTokenUser()
	if err != nil {
		return nil, err
	}
	sid, err := user.User.Sid.String()
	if err != nil {
		return nil, err
	}
	return syscall.UTF16PtrFromString("D:P(A;;FA;;;" + sid + ")(A;;FA;;;SY)(A;;FA;;;BA)")
}

// openPrivate opens or creates a file for writing. The flag is 0 or os.O_EXCL.
func openPrivate(path string, flag int) (*os.File, error) {
	const revision, share = 1, syscall.FILE_SHARE_READ | syscall.FILE_SHARE_WRITE
	// On a network path, a file that is open only for writing cannot be cached, and can even be denied.
	const access = syscall.GENERIC_READ | syscall.GENERIC_WRITE
	name, err := widePath(path)
	if err != nil {
		return nil, err
	}
	rights, err := privateRights()
	if err != nil {
		return nil, err
	}
	var security syscall.SecurityAttributes
	security.Length = uint32(unsafe.Sizeof(security))
	ok, _, err := descriptorFromText.Call(uintptr(unsafe.Pointer(rights)), revision, uintptr(unsafe.Pointer(&security.SecurityDescriptor)), 0)
	if ok == 0 {
		return nil, err
	}
	defer syscall.LocalFree(syscall.Handle(security.SecurityDescriptor))
	how := uint32(syscall.OPEN_ALWAYS)
	denialWait := shortWait
	if flag == os.O_EXCL {
		how = syscall.CREATE_NEW
		// A deleted file denies access to its name until the last program has closed it.
		denialWait = longWait
	}
	var handle syscall.Handle
	err = patiently(denialWait, func() (err error) {
		handle, err = syscall.CreateFile(name, access, share, &security, how, syscall.FILE_ATTRIBUTE_NORMAL, 0)
		return err
	})
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

func lockFile(path string, mode lockMode) (*os.File, error) {
	const failImmediately, exclusive = 1, 2
	file, err := openPrivate(path, 0)
	if errors.Is(err, sharingViolation) {
		return nil, errLocked // Release 0.1 opens the file without sharing it.
	} else if err != nil {
		return nil, err
	}
	flags := uintptr(failImmediately)
	if mode == exclusiveLock {
		flags |= exclusive
	}
	if ok, _, err := lockFileEx.Call(file.Fd(), flags, 0, 1, 0, uintptr(unsafe.Pointer(new(syscall.Overlapped)))); ok == 0 {
		if err == lockViolation {
			err = errLocked
		}
		return nil, closeAfter(file, lockCallError{err})
	}
	return file, nil
}

// unlockFile does not leave this to Close, after which Windows can take its time.
func unlockFile(file *os.File) error {
	if ok, _, err := unlockRange.Call(file.Fd(), 0, 0, 1, 0); ok == 0 {
		return err
	}
	return nil
}

// patiently repeats an attempt while another program has the file open. A denial of access can also mean that.
func patiently(denialWait time.Duration, attempt func() error) error {
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		err := attempt()
		var code syscall.Errno
		errors.As(err, &code)
		patience := denialWait
		switch code {
		case sharingViolation, lockViolation, deletePending, mappedFile:
			patience = longWait
		case syscall.ERROR_ACCESS_DENIED:
		default:
			return err
		}
		if time.Since(start) > patience {
			return err
		}
	}
}

func readFile(path string) (data []byte, err error) {
	err = patiently(shortWait, func() error {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

func removeFile(path string) error {
	return patiently(shortWait, func() error { return os.Remove(path) })
}

func replaceFile(from, to string) error {
	const replaceExisting, writeThrough = 1, 8
	source, err := widePath(from)
	if err != nil {
		return err
	}
	target, err := widePath(to)
	if err != nil {
		return err
	}
	return patiently(longWait, func() error {
		if ok, _, err := moveFileEx.Call(uintptr(unsafe.Pointer(source)), uintptr(unsafe.Pointer(target)), replaceExisting|writeThrough); ok == 0 {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
		}
		return nil
	})
}

// makePrivate has nothing to do, because each file has its own access list.
func makePrivate(string) {}
