package licraft

// How the processes of a state directory know of each other. ../processes.md describes the files.

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"reflect"
)

// process is a live process, as it describes itself.
type process struct {
	Boot     uint64
	Host     string
	Identity identity
	Roots    map[string]bool // The fingerprints in Config.Root.
	Claim    claim
}

// identity is what processes must agree on, because the server knows only one value.
type identity struct{ PID, SN, User, Label string }

// slot is the number of this process. Its locks end with the process.
type slot struct {
	number             int
	directory, ownLock *os.File
	described          *claim // The claim that the others see.
}

var errOtherHost = errors.New("in use on another host")

func processFile(number int) string { return fmt.Sprintf("process-%d", number) }

// join takes a slot, or returns why this process can only read. The caller has the mutex.
func (a *Agent) join() error {
	directory, err := a.tryLock("lock", sharedLock)
	if err != nil {
		return err
	}
	if directory == nil {
		return a.lockedOut("an older SDK")
	}
	others, err := a.compatibleProcesses()
	if err == nil {
		err = a.takeSlot(directory)
	}
	if err != nil {
		a.unlock(directory)
		return err
	}
	a.others = others
	a.describe()
	// The last process in this slot may have died in its turn.
	if a.seen.turn = a.readTurn(); a.seen.turn.isHeldBy(a.slot.number) {
		a.succeeds(a.writeTurn(false))
	}
	a.seen.isStale = true
	return nil
}

// compatibleProcesses returns the live processes, if this one can send requests without costing them their seats.
func (a *Agent) compatibleProcesses() (map[int]process, error) {
	others, err := a.otherProcesses()
	if err == nil {
		err = a.load()
	}
	if err != nil {
		return nil, err
	}
	own := a.description()
	for _, other := range others {
		isDescribed := other.Identity != identity{}
		switch {
		case other.Boot != 0 && own.Boot != 0 && other.Boot != own.Boot:
			const advice = "give each host its own directory, or stop the product there"
			return nil, fail(CodeStorage, "%s is %w (%s), and hosts cannot share seats; %s", a.config.Folder, errOtherHost, other.Host, advice)
		case isDescribed && other.Identity != own.Identity:
			return nil, a.lockedOut("another user, label, product id or serial number")
		case a.seen.hasForeignRoot || !own.sharesRootWith(other):
			return nil, a.lockedOut("another vendor root")
		}
	}
	return others, nil
}

func (p process) sharesRootWith(other process) bool {
	for root := range p.Roots {
		if other.Roots[root] {
			return true
		}
	}
	return len(p.Roots) == 0 || len(other.Roots) == 0
}

func (a *Agent) lockedOut(difference string) error {
	const advice = "make the change there, or stop it first"
	return fail(CodeLocked, "another agent is using %s and has %s, so this one only reads; %s", a.config.Folder, difference, advice)
}

func (a *Agent) takeSlot(directory *os.File) error {
	for number := 0; ; number++ {
		lock, err := a.tryLock(processFile(number)+".lock", exclusiveLock)
		if err != nil {
			return err
		}
		if lock != nil {
			a.slot = &slot{number: number, directory: directory, ownLock: lock}
			return nil
		}
	}
}

func (a *Agent) leave() {
	if a.slot != nil {
		a.unlock(a.slot.ownLock)
		a.unlock(a.slot.directory)
		a.slot = nil
	}
}

// otherProcesses returns the live ones by slot. One that could not describe itself has an implicit claim.
func (a *Agent) otherProcesses() (map[int]process, error) {
	others := map[int]process{}
	for number := 0; ; number++ {
		if a.slot != nil && number == a.slot.number {
			continue
		}
		name := processFile(number)
		if _, err := os.Stat(a.path(name + ".lock")); errors.Is(err, os.ErrNotExist) {
			return others, nil
		}
		lock, err := a.tryLock(name+".lock", sharedLock)
		if err != nil {
			return nil, err
		}
		if lock != nil {
			a.unlock(lock)
			continue
		}
		var other process
		if _, err := a.readPublished(name, &other); err != nil {
			return nil, err
		}
		others[number] = other
	}
}

func (a *Agent) findOthers() {
	if a.slot == nil {
		return
	}
	if others, err := a.otherProcesses(); a.succeeds(err) {
		a.others = others
		a.claimsMayDiffer = a.claimsMayDiffer || len(others) > 0
	}
}

func (a *Agent) description() process {
	host, err := os.Hostname()
	if err != nil {
		host = fmt.Sprintf("its name is unknown: %v", err)
	}
	roots := map[string]bool{}
	for fingerprint := range a.root {
		roots[hex.EncodeToString(fingerprint[:])] = true
	}
	own := identity{a.config.PID, a.state.UDI.SN, a.user(), a.label}
	return process{Boot: a.config.Boot, Host: host, Identity: own, Roots: roots, Claim: a.ownClaim()}
}

// describe shows the other processes each change of the claim.
func (a *Agent) describe() {
	if current := a.ownClaim(); a.slot == nil || reflect.DeepEqual(a.slot.described, &current) {
		return
	}
	if own := a.description(); a.succeeds(a.publish(processFile(a.slot.number), own)) {
		a.slot.described = &own.Claim
	}
}
