package licraft

// The wait of one process for seats.

import (
	"context"
	"errors"
	"time"
)

const (
	// leaveWithin is how long a cancelled wait tries to give its place back. After that, Run does it.
	leaveWithin = 3 * time.Second
	// A round ends with the limit of a wait, but it outlasts a failover.
	shortestRound = 5 * second
	// How often a process that only reads looks for the seats that it waits for.
	lookForSeatsEvery = 200 * time.Millisecond
)

// Queue is Request, but if too few seats are free, the product waits in the queue for up to limit.
// It returns at once with a Status.Place, and Run takes the seats. Another request of this process ends the wait.
func (a *Agent) Queue(ctx context.Context, limit time.Duration, licenses map[string]int64) error {
	a.mu.Lock()
	a.tick()
	until := a.uptime + most(0, limit.Milliseconds())
	a.mu.Unlock()
	return a.request(ctx, licenses, most(1, until))
}

// Wait is Queue, but returns when the wait is over. Count then tells whether the seats have come.
// A permanent error ends the wait at once. An outage is an error only if it lasts until the limit.
// If ctx ends first, the process leaves the queue, and keeps no more than it had before.
func (a *Agent) Wait(ctx context.Context, limit time.Duration, licenses map[string]int64) error {
	before := a.serverStatus().counts().intersection(licenses)
	err := a.wait(ctx, limit, licenses, func(Status) bool { return false })
	if err == nil || ctx.Err() == nil || a.serverStatus().ReadsOnly {
		return err
	}
	leaving, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	if stays := a.Request(leaving, before); stays != nil {
		return a.change(func() error {
			a.claim = claim{Kind: claimRequested, Licenses: a.notInherited(before)}
			a.claimsMayDiffer = true
			a.describe()
			return fail(CodeUnreachable, "%w; Run or the next request gives the place back (%v)", err, stays)
		})
	}
	return err
}

// wait stays in the queue if ctx ends, or if it returns because of givesUp.
func (a *Agent) wait(ctx context.Context, limit time.Duration, licenses counts, givesUp func(Status) bool) error {
	begun := time.Now()
	err := a.Queue(ctx, limit, licenses)
	for !isPermanent(err) {
		status := a.serverStatus()
		isHeld := status.counts().covers(licenses)
		left := limit - time.Since(begun)
		// A reader has no place. It waits for the process that has the directory, or takes over.
		mustRequestAgain := status.ReadsOnly || errors.Is(err, errTurnLost)
		switch {
		case mustRequestAgain && !isHeld && left > 0:
			if sleep(ctx, lookForSeatsEvery); ctx.Err() == nil {
				err = a.Queue(ctx, limit-time.Since(begun), licenses)
			}
		case !status.Waiting:
			return a.waitResult(err)
		case err == nil && !status.Pending && givesUp(status):
			return nil
		default:
			if err := a.sleepWhilePatient(ctx, a.nextLook()); err != nil {
				return err
			}
			err = a.maintainInWait(ctx)
		}
		if ctx.Err() != nil {
			return fail(CodeUnreachable, "the wait has ended: %w", ctx.Err())
		}
	}
	return err
}

// maintainInWait logs the failures of other work, such as a report, because they must not end the wait.
func (a *Agent) maintainInWait(ctx context.Context) error {
	err := a.maintain(ctx, a.waitFor)
	return a.change(func() error {
		if a.waitFailure != nil {
			return a.waitFailure
		}
		if isPermanent(err) {
			a.config.Log.Printf("licraft: %v", err)
			return nil
		}
		return err
	})
}

// waitResult also knows an error that Run has met.
func (a *Agent) waitResult(last error) error {
	return a.change(func() error {
		if a.waitFailure != nil {
			return a.waitFailure
		}
		return last
	})
}

func (a *Agent) isWaiting() bool { return a.claim.WaitsUntil != 0 }

func (a *Agent) endWait(failure error) {
	if a.isWaiting() {
		a.claim.WaitsUntil = 0
		a.waitFailure = failure
	}
}

// settleWait ends the wait of this process if it has its result, although the product may wait on for others.
func (a *Agent) settleWait() {
	if !a.isWaiting() {
		return
	}
	defer a.describe()
	a.tick()
	missing := a.claim.Licenses.missing(a.heldCounts())
	hasExpired := a.claim.WaitsUntil <= a.uptime
	mustLeaveQueue := a.queue.Waits && a.waitsUntil() <= a.uptime
	switch {
	case len(missing) == 0 || a.isDeniedSeparately(missing):
		a.endWait(nil)
	case a.readsOnly():
		a.endWait(a.readsOnlyBecause())
	case a.state.Instance == "" && a.state.Registering == nil:
		a.endWait(errUnregistered)
	case hasExpired && a.outage.knownFailures() != "":
		a.endWait(a.unreachable(time.Since(a.outage.since)))
	case hasExpired && (!mustLeaveQueue || a.uptime < a.checkAt):
		a.endWait(nil)
	}
}

// isDeniedSeparately tells whether the product is in the queue for other processes, but waiting cannot help this one.
func (a *Agent) isDeniedSeparately(missing counts) bool {
	for _, denial := range a.state.Grant.Refused {
		if denial.Code != "queued" && missing.has(denial.Tag) {
			return a.state.pending() == nil && a.waitsSeparately()
		}
	}
	return false
}

// timeoutUntil is the length of a round in a wait with this limit. 0 is no wait.
func (a *Agent) timeoutUntil(limit int64) time.Duration {
	a.tick()
	if left := most(limit-a.uptime, shortestRound); limit != 0 && left < a.config.Timeout.Milliseconds() {
		return duration(left)
	}
	return a.config.Timeout
}
