package licraft

// Keeps an agent in step with the other processes of its state directory.

import (
	"errors"
	"os"
	"reflect"
)

// checkEvery is how often a process checks whether others have ended. The shortest lease leaves time for several attempts.
const checkEvery = second

// sharing is the part of an Agent that deals with other processes. A job has none of them.
type sharing struct {
	slot   *slot           // Nil until this process has joined.
	others map[int]process // The other live processes, by slot.
	mutex  *os.File        // Never locked while Agent.mu is released.
	seen   seenFiles

	hasTurn        bool
	wasInterrupted bool // A step of the running call was dropped, because the turn was lost.
	isUnsaved      bool // The state has changes that could not be written.

	joinFailure, readFailure error
	checkAt                  int64 // The uptime at which a process that could not get a turn tries again.
}

// seenFiles has the files as this process has last read or written them.
type seenFiles struct {
	state          []byte
	leases         sharedLeases
	turn           turn
	isStale        bool // The memory may differ from these files, so they must be read again.
	hasForeignRoot bool // The state is from another vendor root than Config.Root.
}

// sharedLeases is what changes with each renewal. Older agents know only Leases.
type sharedLeases struct {
	Leases         map[string]lease
	Abandoned      bool
	Start, Counter int64
	KeyHash        string // The key itself is stored only in the signed response.
	Queue          queue
	Outage         string
	Reclaims       []reclaim
}

// leasesFile adds the clocks at the time of writing.
type leasesFile struct {
	Boot         string
	BootNumber   uint64 // Config.Boot, or 0 from an older agent.
	Wall, Uptime int64
	sharedLeases
}

// openDirectory fails only if there is no state to go on with.
func (a *Agent) openDirectory() error {
	if err := makeDirectory(a.config.Folder); err != nil {
		return err
	}
	patience := mutexPatience
	if _, err := os.Stat(a.statePath()); errors.Is(err, os.ErrNotExist) {
		patience = firstStatePatience
	}
	mutexFailure := a.lockMutex(patience)
	defer a.unlockMutex()
	if err := a.load(); err != nil {
		return err
	}
	a.claim = claim{Licenses: a.wanted()}
	a.tryToJoin(mutexFailure, true)
	if err := a.storageFailure(); err != nil && a.seen.state == nil {
		a.leave()
		return err
	}
	return nil
}

func (a *Agent) tryToJoin(mutexFailure error, isStart bool) {
	if a.joinFailure = mutexFailure; mutexFailure == nil {
		a.joinFailure = a.join()
	}
	if a.follow(); a.readsOnly() {
		return
	}
	a.checkAt = 0
	a.requestMissingProofs()
	isAlone := len(a.others) == 0
	if isAlone && isStart {
		// A restored directory can have leases of seats that are free.
		a.seats = seats{leases: a.seats.leases, abandoned: len(a.seats.leases) > 0}
		a.queue = queue{}
		a.outage = nil
		a.adoptLoginName()
	}
	if isAlone || a.seen.state == nil {
		a.saveIfTurnIsFree()
	}
}

// prepareCall brings the agent up to date for a call.
func (a *Agent) prepareCall(mutexFailure error) {
	if a.slot == nil && !a.config.Ephemeral {
		a.tryToJoin(mutexFailure, false)
	} else {
		a.succeeds(mutexFailure)
	}
	a.findOthers()
	a.follow()
	a.inherit()
}

func (a *Agent) readsOnly() bool { return a.readsOnlyBecause() != nil }

func (a *Agent) readsOnlyBecause() error {
	if a.readFailure != nil {
		return a.readFailure
	}
	return a.joinFailure
}

// storageFailure is why the directory cannot be used, or nil. Being locked out is no failure.
func (a *Agent) storageFailure() error {
	if cause := a.readsOnlyBecause(); cause != nil && details(cause).Code != CodeLocked {
		return cause
	}
	return a.failure
}

// follow reads what other processes have changed. After an error, the product keeps what it has.
func (a *Agent) follow() {
	if a.closed || a.holdsTurn() {
		return
	}
	defer a.settleWait()
	if a.config.Ephemeral {
		return
	}
	if a.slot != nil {
		current := a.readTurn()
		hasChanged := current != a.seen.turn
		isInCall := current.IsHeld && current.Slot != a.slot.number
		// The file may not be writable, and then shows no change.
		isReliable := current != turn{} || len(a.others) == 0
		if !hasChanged && !isInCall && isReliable && !a.seen.isStale && a.readFailure == nil {
			return
		}
		a.seen.turn = current
		a.claimsMayDiffer = a.claimsMayDiffer || hasChanged
		a.findOthers()
	}
	if a.readFailure = a.load(); a.readFailure == nil {
		a.readFailure = a.loadLeases()
	}
	a.seen.isStale = a.seen.isStale && a.readFailure != nil
}

func (a *Agent) loadLeases() error {
	var file leasesFile
	found, err := a.readPublished("leases", &file)
	if !found || !a.seen.isStale && reflect.DeepEqual(file.sharedLeases, a.seen.leases) {
		return err
	}
	a.seen.leases = file.sharedLeases
	a.seats = seats{}
	a.queue = queue{}
	if !a.isOfThisBoot(file) {
		return nil
	}
	// The state comes first on disk, but may have been read before this response.
	if err := a.load(); err != nil {
		return err
	}
	a.queue = file.Queue
	a.followOutage(file.Outage)
	if !a.userChanged() {
		a.seats = seats{leases: file.Leases, abandoned: file.Abandoned, start: file.Start, counter: file.Counter}
		a.seats.reclaims = file.Reclaims
		if file.KeyHash == digest(a.state.seatKey) {
			a.seats.key = a.state.seatKey
		}
	}
	if hasReachedServer := file.Outage == "" && len(a.seats.key) > 0; hasReachedServer {
		a.plan(a.tasks[0], false)
	}
	return nil
}

func (a *Agent) isOfThisBoot(file leasesFile) bool {
	a.tick()
	hasSameID := file.Boot == bootID() && (file.BootNumber == 0 || file.BootNumber == a.config.Boot)
	// Without a boot id, only the wall clock or a live process shows that there was no reboot.
	drift := a.state.Wall - file.Wall - (a.uptime - file.Uptime)
	isCertain := file.Boot != "" || len(a.others) > 0 || most(drift, -drift) < second
	return hasSameID && isCertain && file.Uptime <= a.uptime
}

// publishLeases shows the other processes each change of the seats and of the queue. This needs the turn.
func (a *Agent) publishLeases() {
	current := sharedLeases{
		Leases: a.seats.leases, Abandoned: a.seats.abandoned, Start: a.seats.start, Counter: a.seats.counter,
		KeyHash: digest(a.seats.key), Queue: a.queue, Outage: a.outage.knownFailures(), Reclaims: a.seats.reclaims,
	}
	if a.slot == nil || reflect.DeepEqual(current, a.seen.leases) {
		return
	}
	if a.succeeds(a.publish("leases", leasesFile{bootID(), a.config.Boot, a.state.Wall, a.uptime, current})) {
		a.seen.leases = current
	}
}

// refresh runs before the product sees its licenses.
func (a *Agent) refresh() {
	if a.closed {
		return
	}
	a.follow()
	a.inherit()
	if !a.readsOnly() && a.passedAnEnd() {
		a.saveWithoutWaiting()
	}
}

// saveWithoutWaiting saves the time, unless another process is in a call, and so saves its own.
func (a *Agent) saveWithoutWaiting() {
	if a.holdsTurn() {
		a.save()
		return
	}
	isBusy := a.succeeds(a.lockMutex(0)) && a.mutex == nil && a.slot != nil
	defer a.unlockMutex()
	if a.follow(); !isBusy && !a.readsOnly() {
		a.saveIfTurnIsFree()
	}
}

func (a *Agent) saveIfTurnIsFree() {
	if a.turnFreeIn(false) > 0 {
		return
	}
	if taken, err := a.takeTurn(); a.succeeds(err) && taken {
		a.save()
		a.endTurn()
	}
}
