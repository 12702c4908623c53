package licraft

// The small files and the locks of a state directory.

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

var errLocked = errors.New("another agent has the lock")

// lockCallError is an error of the system's lock call on a file that could be opened.
type lockCallError struct{ error }

func (e lockCallError) Unwrap() error { return e.error }

type lockMode int

const (
	sharedLock lockMode = iota
	exclusiveLock
)

func (a *Agent) path(name string) string { return filepath.Join(a.config.Folder, name) }

func makeDirectory(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fail(CodeStorage, "cannot make the folder: %w; choose one that the product can write", err)
	}
	makePrivate(path)
	return nil
}

// tryLock returns nil if another agent has the lock. A process that cannot write never keeps out one that can.
func (a *Agent) tryLock(name string, mode lockMode) (*os.File, error) {
	lock, err := lockFile(a.path(name), mode)
	if err != nil && !errors.Is(err, errLocked) {
		return nil, cannotLock(a.path(name), err)
	}
	return lock, nil
}

func cannotLock(path string, err error) error {
	if !errors.As(err, new(lockCallError)) {
		return cannotStore(err)
	}
	const advice = "use a state directory on a file system that supports file locks"
	return fail(CodeStorage, "cannot lock %s: %w; %s", path, err, advice)
}

func (a *Agent) unlock(lock *os.File) {
	if lock == nil {
		return
	}
	if err := closeAfter(lock, unlockFile(lock)); err != nil {
		a.failure = cannotStore(err)
	}
}

// succeeds records a failure of the directory for the status. It ends no license.
func (a *Agent) succeeds(err error) bool {
	if err != nil {
		a.failure = err
	}
	return err == nil
}

func (a *Agent) publish(name string, value any) error { return writeInPlace(a.path(name), value) }

func (a *Agent) readPublished(name string, value any) (bool, error) {
	return readInPlace(a.path(name), value)
}

// writeInPlace needs no sync and no free space, so it is cheap.
// The line is there twice, so that a reader notices half a write.
func writeInPlace(path string, value any) error {
	line, err := json.Marshal(value)
	if err != nil {
		return cannotStore(err)
	}
	file, err := openPrivate(path, 0)
	if err != nil {
		return cannotStore(err)
	}
	_, err = file.Write(bytes.Repeat(append(line, '\n'), 2))
	if err := closeAfter(file, err); err != nil {
		return cannotStore(err)
	}
	return nil
}

// readInPlace returns false if the file is missing, or if a crash has damaged it.
func readInPlace(path string, value any) (bool, error) {
	var previous []byte
	for {
		data, err := readFile(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return false, cannotRead(err)
		}
		if lines := bytes.SplitN(data, []byte("\n"), 3); len(lines) == 3 && bytes.Equal(lines[0], lines[1]) {
			return json.Unmarshal(lines[0], value) == nil, nil
		}
		// Half a write looks different when it is read again.
		if bytes.Equal(data, previous) {
			return false, nil
		}
		previous = data
	}
}

func cannotRead(err error) error {
	return fail(CodeStorage, "cannot read the state directory: %w; check the permissions", err)
}
