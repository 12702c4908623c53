package licraft

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

var (
	kernel32       = syscall.NewLazyDLL("kernel32.dll")
	getTickCount64 = kernel32.NewProc("GetTickCount64")
	moveFileEx     = kernel32.NewProc("MoveFileExW")
)

func sinceBoot() (time.Duration, error) {
	low, high, _ := getTickCount64.Call() // It cannot fail.
	if unsafe.Sizeof(low) == 4 {
		return duration(int64(high)<<32 | int64(low)), nil
	}
	return duration(int64(low)), nil
}

// lockFile opens the file without sharing it.
func lockFile(path string) (*os.File, error) {
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	handle, err := syscall.CreateFile(name, syscall.GENERIC_WRITE, 0, nil, syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(handle), path), nil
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
	if ok, _, err := moveFileEx.Call(uintptr(unsafe.Pointer(source)), uintptr(unsafe.Pointer(target)), replaceExisting|writeThrough); ok == 0 {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}
