package licraft

import (
	"context"
	"errors"
	"reflect"
	"time"
)

// pauseInQueue limits the pauses of a waiter after failures. A place lasts at least 30 seconds.
const pauseInQueue = 2500

// leaveWithin is how long a cancelled wait tries to give its place back. After that, Run does it.
const leaveWithin = 3 * time.Second

// queue is not part of the state: a product that starts again has no place.
type queue struct {
	waits         bool
	place         int64
	until, lookAt int64 // Uptimes.
}

// Queue is Request, but if too few seats are free, the product waits in the queue for up to limit.
// It returns at once with a Status.Place, and Run takes the seats. Another request ends the wait.
func (a *Agent) Queue(ctx context.Context, limit time.Duration, licenses map[string]int64) error {
	return a.inTurn(ctx, func() error {
		r := a.authorize(licenses, nil)
		if err := a.takeOver(); details(err).Code == CodeLocked && a.repeats(r) {
			return nil
		} else if err != nil {
			return err
		}
		a.tick()
		a.queue = queue{waits: true, until: a.uptime + limit.Milliseconds()}
		err := a.carryOut(ctx, r)
		if a.queue.place == 0 && a.state.pending() == nil {
			a.queue = queue{}
		}
		return err
	})
}

// Wait is Queue, but returns when the wait is over. Count then tells whether the seats have come.
// If ctx ends first, the product leaves the queue, and keeps no more than it had before.
func (a *Agent) Wait(ctx context.Context, limit time.Duration, licenses map[string]int64) error {
	before := a.partHeld(licenses)
	err := a.wait(ctx, limit, licenses)
	if err == nil || ctx.Err() == nil || a.Status().ReadsOnly {
		return err
	}
	leaving, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	if stays := a.Request(leaving, before); stays != nil {
		return a.change(func() error {
			a.queue.until = 0
			return fail(CodeUnreachable, "%w; Run or the next request gives the place back (%v)", err, stays)
		})
	}
	return err
}

func (a *Agent) wait(ctx context.Context, limit time.Duration, licenses map[string]int64) error {
	end, reads := time.Now().Add(limit), a.Status().ReadsOnly
	err := a.Queue(ctx, limit, licenses)
	for {
		// A reader has no place. It waits for the process that has the folder, or takes over.
		follows := reads && err == nil && time.Now().Before(end) &&
			len(licenses) > 0 && !reflect.DeepEqual(a.partHeld(licenses), licenses)
		if !follows && a.Status().Place == 0 || errors.Is(err, errClosed) {
			return err
		}
		if a.sleep(ctx); ctx.Err() != nil {
			return fail(CodeUnreachable, "the wait has ended: %w", ctx.Err())
		}
		if reads = a.Status().ReadsOnly; follows {
			err = a.Queue(ctx, time.Until(end), licenses)
		} else {
			err = a.maintain(ctx, a.waitFor)
		}
	}
}

// partHeld is how much of these counts the product has.
func (a *Agent) partHeld(licenses map[string]int64) map[string]int64 {
	held := map[string]int64{}
	for tag, count := range licenses {
		held[tag] = least(count, a.Count(tag))
	}
	return held
}

func (a *Agent) queueDue() int64 {
	if !a.queue.waits {
		return never
	}
	return least(a.queue.lookAt, a.queue.until) - a.uptime
}

// forgotPlace tells whether an earlier process has ended while it waited.
func (a *Agent) forgotPlace() bool {
	for _, refused := range a.state.Grant.Refused {
		if refused.Code == "queued" {
			return !a.queue.waits
		}
	}
	return false
}

// endWait stops waiting at the limit. The next request tells the server.
func (a *Agent) endWait() {
	if a.tick(); a.queue.waits && a.uptime >= a.queue.until {
		a.queue, a.state.AskAgain = queue{}, a.state.Instance != ""
	}
}

// placed takes the place in a signed answer.
func (a *Agent) placed(ans *answer) {
	switch {
	case ans.Place == 0:
		a.queue = queue{}
	case !a.queue.waits:
		a.state.AskAgain = true
	case len(ans.seatKey) == 0:
		a.queue.place, a.queue.lookAt = ans.Place, a.uptime+second
	default:
		a.queue.place, a.queue.lookAt = ans.Place, a.uptime
	}
}

// stillWaits takes the place in the answer to a renewal. Without one, the turn has come, which needs a signed request.
func (a *Agent) stillWaits(place, pause int64) {
	if a.tick(); a.queue.waits && place == 0 {
		a.seats.key = nil
	} else if a.queue.waits {
		a.queue.place, a.queue.lookAt = place, a.uptime+pause
	}
}
