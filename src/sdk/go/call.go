package licraft

// One call, from the wait for its turn to its result.

import (
	"context"
	"time"
)

const pollTurnEvery = 10 * time.Millisecond

var errClosed = fail(CodeInvalid, "the agent is closed; open it again")

// operation is a call that needs the turn. Only work is required.
type operation struct {
	work       func() error            // Runs again, once, if another process takes the turn from it.
	locally    func() bool             // Completes the call without a turn, if it can.
	asReader   func(cause error) error // The result in a process that only reads. Default: the cause.
	isOptional bool                    // It is skipped while another process has the turn.
	waitsUntil int64                   // The limit of the wait that it starts.
}

// call runs work that needs the directory. It also fails if the outcome is only in memory.
func (a *Agent) call(ctx context.Context, work func() error) error {
	return a.perform(ctx, operation{work: func() error {
		if err := work(); err != nil {
			return err
		}
		return a.failure
	}})
}

// perform waits for the running call of this process, and then for the turn.
func (a *Agent) perform(ctx context.Context, op operation) error {
	err := a.exclusively(ctx, func() error { return a.inTurn(ctx, op) })
	a.noteResult(err)
	a.noteState()
	return err
}

// exclusively runs work with both locks of this process.
func (a *Agent) exclusively(ctx context.Context, work func() error) error {
	if err := a.waitForRunningCall(ctx); err != nil {
		return err
	}
	defer func() { <-a.calling }()
	return a.change(func() error {
		a.renews = false
		return work()
	})
}

// waitForRunningCall fills Agent.calling. It keeps the time limit, because that call may be waiting for a silent server.
func (a *Agent) waitForRunningCall(ctx context.Context) error {
	var look <-chan time.Time
	if _, isLimited := timeLimitOf(ctx); isLimited {
		ticker := time.NewTicker(lookForOutageEvery)
		defer ticker.Stop()
		look = ticker.C
	}
	for {
		select {
		case a.calling <- struct{}{}:
			return nil
		case <-ctx.Done():
			return notStarted(ctx)
		case <-look:
			if err := a.change(func() error { return a.timedOut(ctx) }); err != nil {
				return err
			}
		}
	}
}

func notStarted(ctx context.Context) error {
	return fail(CodeUnreachable, "the call did not start: %w; try again", ctx.Err())
}

// change runs work that does not have to wait for a running request.
func (a *Agent) change(work func() error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return errClosed
	}
	return work()
}

// progress is how far one try of an operation has come.
type progress int

const (
	finished progress = iota
	turnIsBusy
	turnWasLost
)

// inTurn waits for the turn until the timeout or the time limit, and then takes it.
func (a *Agent) inTurn(ctx context.Context, op operation) error {
	deadline := time.Now().Add(a.timeoutUntil(op.waitsUntil))
	_, isLimited := timeLimitOf(ctx)
	hasRestarted, hasAwaited := false, false
	for {
		reached, err := a.try(op, time.Now().After(deadline) || a.patienceLeft(ctx) == 0)
		switch {
		case reached == finished || op.isOptional:
			if hasAwaited && err == nil {
				a.outage = nil // The call may have needed no request of its own.
			}
			return err
		case reached == turnIsBusy && isLimited:
			// The other process may be waiting for a silent server.
			a.awaitResponse(0)
			hasAwaited = true
		case reached == turnWasLost && hasRestarted:
			return errTurnLost
		case reached == turnWasLost:
			hasRestarted = true
			deadline = time.Now().Add(a.timeoutUntil(op.waitsUntil))
		}
		a.mu.Unlock()
		sleep(ctx, pollTurnEvery)
		a.mu.Lock()
		if ctx.Err() != nil {
			return notStarted(ctx)
		}
	}
}

// try keeps the mutex until the request is stored, so that no other process relies on a license that it releases.
func (a *Agent) try(op operation, forcesTurn bool) (progress, error) {
	mutexFailure := a.lockMutex(mutexPatience)
	defer a.unlockMutex()
	if a.closed {
		return finished, errClosed
	}
	defer a.describe()
	// Measure does not wait for the running call of its process, and shares its turn.
	if !a.holdsTurn() {
		a.prepareCall(mutexFailure)
		if op.locally != nil && op.locally() {
			return finished, nil
		}
		if cause := a.readsOnlyBecause(); cause != nil {
			return finished, a.withoutTurn(op, cause)
		}
		if a.turnFreeIn(false) > 0 && !forcesTurn {
			return turnIsBusy, nil
		}
		if taken, err := a.takeTurn(); err != nil {
			return finished, a.withoutTurn(op, err)
		} else if !taken {
			return turnIsBusy, nil
		}
		defer a.endTurn()
	}
	err := op.work()
	if a.wasInterrupted {
		return turnWasLost, nil
	}
	return finished, err
}

func (a *Agent) withoutTurn(op operation, cause error) error {
	a.tick()
	a.checkAt = a.uptime + checkEvery
	if op.asReader == nil {
		return cause
	}
	return op.asReader(cause)
}

// sleep ends early with ctx.
func sleep(ctx context.Context, length time.Duration) {
	timer := time.NewTimer(length)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
