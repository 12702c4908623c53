package licraft

// The directories of runs that have borrowed. What a run borrows outlives its process, and serves one run at a time.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// The one run that may use the borrowed licenses of a directory locks this file. In a directory without licenses,
// the checkout that asks the server first does.
const runLock = "run.lock"

// borrowerPath counts from 1. These directories are never removed, only reused.
func borrowerPath(directory string, number int) string {
	return filepath.Join(directory, fmt.Sprintf("borrowed-%d", number))
}

// hasStateOrBorrower tells whether a product or one of its runs has a state in the directory.
func hasStateOrBorrower(directory string) bool {
	return directory != "" && (hasState(directory) || hasState(borrowerPath(directory, 1)))
}

// borrowerPaths has the existing subdirectories, and then the directory itself.
func borrowerPaths(directory string) (paths []string) {
	for number := 1; ; number++ {
		path := borrowerPath(directory, number)
		if _, err := os.Stat(path); err != nil {
			return append(paths, directory)
		}
		paths = append(paths, path)
	}
}

func lockBorrower(path string) (place, error) {
	lock, err := lockFile(filepath.Join(path, runLock), exclusiveLock)
	return place{kind: placeBorrower, path: path, lock: lock}, err
}

// unlock leaves the borrowed licenses to the next run.
func (p *placement) unlock(borrower *place) {
	p.unlockRun(borrower.path, borrower.lock)
	borrower.lock = nil
}

// unlockRun ends the runLock of a directory, unless lock is nil.
func (p *placement) unlockRun(directory string, lock *os.File) {
	if lock == nil {
		return
	}
	if err := closeAfter(lock, unlockFile(lock)); err != nil {
		p.config.Log.Printf("licraft: cannot unlock %s: %v", directory, err)
	}
}

// freeBorrower locks a directory that has borrowed the licenses, or else one that only needs to end its registration.
func (p *placement) freeBorrower() (_ place, found bool) {
	directory := p.config.Folder
	if directory == "" {
		return place{}, false
	}
	isUsable := func(path string, state peeked) bool {
		isLeftOver := path != directory && !state.hasBorrowed
		return state.countsRuns && (state.hasBorrowedAll || isLeftOver)
	}
	paths := borrowerPaths(directory)
	for _, hasBorrowedAll := range []bool{true, false} {
		for _, path := range paths {
			if state := p.peek(path); !isUsable(path, state) || state.hasBorrowedAll != hasBorrowedAll {
				continue
			}
			switch borrower, err := lockBorrower(path); {
			case errors.Is(err, errLocked):
				p.isBorrowedElsewhere = p.isBorrowedElsewhere || hasBorrowedAll
			case err != nil && hasBorrowedAll:
				return borrower, true // A failed disk must not cost a traveller the license.
			case err == nil && isUsable(path, p.peek(path)): // The last holder of the lock may have changed the state.
				return borrower, true
			default:
				p.unlock(&borrower)
			}
		}
	}
	return place{}, false
}

// newBorrower locks a directory for a run that is about to borrow.
func (p *placement) newBorrower() (place, error) {
	directory := p.config.Folder
	if directory == "" {
		return place{}, errNoHome
	}
	if err := makeDirectory(directory); err != nil {
		return place{}, err
	}
	for number := 1; ; number++ {
		path := borrowerPath(directory, number)
		if err := makeDirectory(path); err != nil {
			return place{}, err
		}
		borrower, err := lockBorrower(path)
		if errors.Is(err, errLocked) {
			continue
		} else if err != nil {
			return place{}, cannotLock(filepath.Join(path, runLock), err)
		}
		if isVacant(path) {
			return borrower, nil
		}
		p.unlock(&borrower)
	}
}

// isVacant is false for a state that cannot be read, because it may have borrowed licenses.
func isVacant(path string) bool {
	data, err := readFile(filepath.Join(path, stateFile))
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	var stored state
	return json.Unmarshal(data, &stored) == nil && stored.Version == stateVersion && stored.Instance == ""
}

// prepareToBorrow gives a run a directory of its own, where it goes on with the same leases.
func (a *Agent) prepareToBorrow(ctx context.Context) error {
	return a.exclusively(ctx, func() error {
		p := a.placement
		if p == nil || p.place.kind != placeRun {
			return nil
		}
		borrower, err := p.newBorrower()
		if err != nil {
			return err
		}
		next, err := a.copyTo(borrower)
		if err != nil {
			p.unlock(&borrower)
			return err
		}
		next.seats = a.seats
		next.claim = a.claim
		a.moveTo(borrower, next)
		return nil
	})
}

// copyTo writes the state of a run into a directory, and opens it there.
func (a *Agent) copyTo(borrower place) (_ *Agent, err error) {
	lasting := a.state
	lasting.Login = a.login
	if lasting.UDI.SN, err = defaultSN(); err != nil {
		return nil, err
	}
	data, err := json.Marshal(&lasting)
	if err == nil {
		err = writeFile(filepath.Join(borrower.path, stateFile), 0, data, func() error { return nil })
	}
	if err != nil {
		return nil, cannotStore(err)
	}
	return a.placement.openAt(borrower)
}

// isBorrowedElsewhere tells whether another run has the borrowed licenses that this one would have used.
func (a *Agent) isBorrowedElsewhere() bool {
	p := a.placement
	return p != nil && p.isBorrowedElsewhere && p.place.kind != placeBorrower
}
