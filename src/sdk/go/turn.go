package licraft

// The turn is the right to send requests and to write the state. Two senders would look like copies of the product.

import "time"

const (
	// No attempt and no pause takes this long, so the holder of such a turn is suspended.
	staleTurn = 12 * second
	// How often routine work checks a turn that another process has.
	checkTurnEvery = 200
	// A waiter renews without a pause. It leaves the turn free for this long, so that other processes can make calls.
	yieldTurn = 50

	mutexPatience      = time.Second
	firstStatePatience = 30 * time.Second
)

var errTurnLost = fail(CodeUnreachable, "another process of the product goes on with the request; try again")

// turn is the content of the file with that name.
type turn struct {
	IsHeld bool
	Slot   int
	At     int64 // The uptime of the last step.
	Nonce  int64 // Differs with each write.
}

func (t turn) isHeldBy(slot int) bool { return t.IsHeld && t.Slot == slot }

// readTurn returns the last known turn on a failed disk, where no other process can have taken it.
func (a *Agent) readTurn() turn {
	var current turn
	if found, err := a.readPublished("turn", &current); !a.succeeds(err) || !found {
		return a.seen.turn
	}
	return current
}

func (a *Agent) writeTurn(isHeld bool) error {
	a.tick()
	next := turn{IsHeld: isHeld, Slot: a.slot.number, At: a.uptime, Nonce: upTo(1 << 52)}
	err := a.publish("turn", next)
	if err == nil {
		a.seen.turn = next
	}
	return err
}

// turnFreeIn tells when to try again, or 0 if this process can take the turn now. Routine work lets other calls go first.
func (a *Agent) turnFreeIn(isRoutine bool) int64 {
	a.tick()
	last := a.seen.turn
	age := most(0, a.uptime-last.At)
	_, isAlive := a.others[last.Slot]
	switch {
	case last.IsHeld && isAlive && age < least(staleTurn, a.shortestLease()/3):
		return checkTurnEvery
	case !last.IsHeld && isRoutine && a.queue.Waits && len(a.others) > 0:
		return most(0, yieldTurn-age)
	}
	return 0
}

// takeTurn returns false if another process has made a step since this one has read the state.
func (a *Agent) takeTurn() (bool, error) {
	if a.slot != nil {
		if a.readTurn() != a.seen.turn {
			return false, nil
		}
		// Without the file, the order of the slots decides who sends.
		if err := a.writeTurn(true); !a.succeeds(err) && !a.hasLowestSlot() {
			return false, err
		}
	}
	a.hasTurn = true
	a.wasInterrupted = false
	return true, nil
}

func (a *Agent) hasLowestSlot() bool {
	for number := range a.others {
		if number < a.slot.number {
			return false
		}
	}
	return true
}

// holdsTurn is false if another process has taken the turn while this one was suspended.
func (a *Agent) holdsTurn() bool {
	if a.hasTurn && a.slot != nil && a.readTurn() != a.seen.turn {
		a.hasTurn = false
		a.seen.isStale = true
	}
	return a.hasTurn
}

// keepTurn comes before each step of a call. It shows the others that this process is not suspended.
func (a *Agent) keepTurn() error {
	if !a.holdsTurn() {
		a.wasInterrupted = true
		return errTurnLost
	}
	if a.slot != nil {
		a.succeeds(a.writeTurn(true))
	}
	return nil
}

// blocking runs a step that takes long, without the locks. After an error, the caller must discard its result.
func (a *Agent) blocking(step func()) error {
	if err := a.keepTurn(); err != nil {
		return err
	}
	a.describe()
	a.publishLeases()
	a.unlockMutex()
	a.mu.Unlock()
	step()
	a.mu.Lock()
	return a.keepTurn()
}

func (a *Agent) endTurn() {
	if !a.holdsTurn() {
		a.seen.isStale = true
		return
	}
	a.settleWait()
	a.publishLeases()
	if a.holdsTurn() && a.slot != nil {
		// No other process can continue from a state that is only in memory.
		a.succeeds(a.writeTurn(a.isUnsaved))
	}
	a.hasTurn = false
}

// lockMutex keeps other processes from joining and from starting a call. After patience, the holder seems to be
// suspended, and this process goes on without the lock.
func (a *Agent) lockMutex(patience time.Duration) (err error) {
	if a.config.Ephemeral {
		return nil
	}
	for begun := time.Now(); ; {
		a.mutex, err = a.tryLock("mutex", exclusiveLock)
		if a.mutex != nil || err != nil || time.Since(begun) >= patience {
			return err
		}
		a.mu.Unlock()
		time.Sleep(time.Millisecond)
		a.mu.Lock()
	}
}

func (a *Agent) unlockMutex() {
	a.unlock(a.mutex)
	a.mutex = nil
}
