package licraft

import (
	"errors"
	"os"
	"strconv"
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
)

const (
	sharingViolation = syscall.Errno(32)
	lockViolation    = syscall.Errno(33)
	// A reader or a virus scanner can have the file open.
	writerWaits = 2 * time.Second
	// Enough for a rename. It is short, because a lasting refusal looks the same.
	readerWaits = 100 * time.Millisecond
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
	name, err := syscall.UTF16PtrFromString(path)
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
	if flag == os.O_EXCL {
		how = syscall.CREATE_NEW
	}
	handle, err := syscall.CreateFile(name, syscall.GENERIC_WRITE, share, &security, how, syscall.FILE_ATTRIBUTE_NORMAL, 0)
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

// patiently repeats an attempt while another process has the file open.
func patiently(patience time.Duration, attempt func() error) error {
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		err := attempt()
		if !errors.Is(err, sharingViolation) && !errors.Is(err, syscall.ERROR_ACCESS_DENIED) || time.Since(start) > patience {
			return err
		}
	}
}

func readFile(path string) (data []byte, err error) {
	err = patiently(readerWaits, func() error {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

func replaceFile(from, to string) error {
	const replaceExisting, writeThrough = 1, 8
	source, err := syscall.UTF16PtrFromString(from)
	if err != nil {
		return err
	}
	target, err := syscall.UTF16PtrFromString(to)
	if err != nil {
		return err
	}
	return patiently(writerWaits, func() error {
		if ok, _, err := moveFileEx.Call(uintptr(unsafe.Pointer(source)), uintptr(unsafe.Pointer(target)), replaceExisting|writeThrough); ok == 0 {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
		}
		return nil
	})
}
