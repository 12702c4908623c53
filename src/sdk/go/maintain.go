package licraft

import (
	"context"
	"errors"
	"time"
)

// task is recurring work. Each has its own pause, so one that fails does not stop the others.
type task struct {
	due     func() int64 // Milliseconds from now.
	run     func(context.Context) error
	pause   int64
	retryAt int64 // An uptime.
}

// newTasks lists the work. The first task repeats open requests.
func (a *Agent) newTasks() []*task {
	return []*task{
		{due: a.online(a.licensesDue), run: a.renewLicenses},
		{due: a.online(a.idDue), run: func(ctx context.Context) error { return a.send(ctx, &request{Type: "renew-id"}) }},
		{due: a.online(a.reportDue), run: func(ctx context.Context) error { return a.report(ctx, "") }},
		{due: a.storeDue, run: a.storeTime},
	}
}

func (a *Agent) online(due func() int64) func() int64 {
	if len(a.config.URLs) == 0 {
		return func() int64 { return never }
	}
	return due
}

// Run does all recurring work until ctx ends or the agent is closed. Failures go to Config.Log.
func (a *Agent) Run(ctx context.Context) {
	for ctx.Err() == nil {
		err := a.maintain(ctx, a.waitFor)
		if errors.Is(err, errClosed) || ctx.Err() != nil {
			return
		} else if err != nil {
			a.config.Log.Printf("licraft: %v", err)
		}
		sleep(ctx, duration(a.nextLook()))
	}
}

// nextLook is Due in milliseconds, but at most a second: timers stop in sleep, and other calls change the plan.
func (a *Agent) nextLook() int64 { return least(a.Due().Milliseconds(), second) }

// Maintain does what is due, for products that do not use Run. Call it when Due says so.
// An earlier call cuts the pause after a failure short.
func (a *Agent) Maintain(ctx context.Context) error {
	return a.maintain(ctx, func(t *task) int64 { return t.due() })
}

// Due tells when to call Maintain. Ask again after each other call. It never waits for the network.
func (a *Agent) Due() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	due := most(a.workDue(a.waitFor), a.checkAt-a.uptime)
	if len(a.others) > 0 {
		due = least(due, checkEvery)
	}
	return duration(most(0, due))
}

// workDue is the time until this process has a task and can take the turn. One that only reads tries to join.
func (a *Agent) workDue(wait func(*task) int64) int64 {
	a.findOthers()
	a.follow()
	if a.tick(); a.readsOnly() {
		return 0
	}
	due := never
	for _, t := range a.tasks {
		due = least(due, wait(t))
	}
	return most(due, a.turnFreeIn(true))
}

func (a *Agent) waitFor(t *task) int64 {
	a.tick()
	return most(t.due(), t.retryAt-a.uptime)
}

func (a *Agent) maintain(ctx context.Context, wait func(*task) int64) error {
	err := a.exclusively(ctx, func() error {
		// With an unsaved state, this process must show that it still uses its turn.
		if a.workDue(wait) > 0 && !a.isUnsaved {
			return nil
		}
		return a.inTurn(ctx, operation{
			isOptional: true,
			asReader:   func(error) error { return a.remind() },
			work:       func() error { return a.runTasks(ctx, wait) },
		})
	})
	a.noteResult(err)
	return err
}

func (a *Agent) runTasks(ctx context.Context, wait func(*task) int64) (first error) {
	a.renews = true
	if a.queue.Waits && a.waitsUntil() <= a.uptime {
		a.leaveQueue()
	}
	for _, t := range a.tasks {
		if wait(t) > 0 {
			continue
		}
		err := a.runTask(ctx, t)
		if a.wasInterrupted {
			return errTurnLost
		} else if first == nil {
			first = err
		} else if err != nil {
			a.config.Log.Printf("licraft: %v", err)
		}
	}
	return first
}

func (a *Agent) runTask(ctx context.Context, t *task) error {
	isForLicenses := t == a.tasks[0]
	limit := never
	if !isForLicenses {
		limit = a.shortestLease() / 4 // Other work must not cost the seats.
	}
	limited, cancel := context.WithTimeout(ctx, duration(limit))
	defer cancel()
	err := t.run(limited)
	if isForLicenses && isPermanent(err) {
		a.endWait(err)
	}
	// At the front of the queue, one renewal follows the other.
	_, mustCorrect := a.correction()
	goesOn := isForLicenses && err == nil && (a.queue.Waits || mustCorrect)
	a.plan(t, t.due() <= 0 && !goesOn)
	return err
}

// plan sets the pause before the next round of a task.
func (a *Agent) plan(t *task, failed bool) {
	if !failed {
		t.pause, t.retryAt = 0, 0
		return
	}
	a.tick()
	t.pause = least(most(2*t.pause, 5*second), 15*minute)
	t.retryAt = most(a.quietUntil, a.uptime+least(t.pause/2+upTo(t.pause/2), a.longestPause()))
	if now := a.now(); t == a.tasks[0] {
		t.retryAt = least(t.retryAt, a.uptime+most(second, (a.nextEnd(now)-now)/2)) // Once more before a license ends.
	}
}

// contactAfter spreads the contacts of many products, but not beyond the end of a license: it may have been renewed.
func (a *Agent) contactAfter(ans *answer) int64 {
	end := a.nextEnd(ans.Time)
	if a.anyStopped() {
		end = least(end, ans.Time+hour)
	}
	spread := least(15*minute, least((ans.NextContact-ans.Time)/10, (end-ans.NextContact)/2))
	return least(end, ans.NextContact+upTo(spread))
}

func (a *Agent) licensesDue() int64 {
	if open := a.state.pending(); open != nil && !open.ByFile {
		return 0
	}
	if _, isDue := a.correction(); isDue {
		return 0
	}
	due := least(a.contactDue(), a.queueDue())
	if lease := a.shortestLease(); lease != never {
		if len(a.seats.key) == 0 {
			return 0
		}
		due = least(due, a.seats.start+lease/3-a.uptime)
	}
	return due
}

// mustAskAgain tells whether the server may have other counts or another version than the product.
func (a *Agent) mustAskAgain() bool {
	s := &a.state
	takesSeatsAgain := s.Returned && a.claim.Kind != claimReturned
	return s.AskAgain || s.Instance != "" && (takesSeatsAgain || s.Told != a.sharedRelease())
}

func (a *Agent) contactDue() int64 {
	s, now := &a.state, a.now()
	if a.mustAskAgain() || a.forgotPlace() {
		return 0
	} else if s.ContactAt == 0 {
		return never
	}
	at := s.ContactAt
	if s.UseUntil != 0 {
		at = least(at, s.UseUntil)
	}
	for _, l := range s.Grant.Licenses {
		if l.BorrowedUntil != 0 {
			at = least(at, l.BorrowedUntil)
		}
	}
	return at - now
}

func (a *Agent) renewLicenses(ctx context.Context) error {
	if total, isDue := a.correction(); isDue {
		if a.isDeniedForAnother() {
			a.requestLessAt = a.uptime + requestLessEvery
		}
		return a.send(ctx, a.authorize(total, nil))
	}
	if err := a.finish(ctx); err != nil || a.licensesDue() > 0 {
		return err
	}
	if _, isDue := a.correction(); isDue {
		return nil // The next call makes it, with claims that are read under the mutex.
	}
	switch s := &a.state; {
	case a.contactDue() > 0:
		return a.renewSeats(ctx)
	case a.mustAskAgain() || len(s.Grant.Refused) > 0 || a.shortestLease() != never || a.state.hasBorrowed() || a.userChanged():
		return a.askAgain(ctx)
	}
	if err := a.send(ctx, &request{Type: "renew-authorization"}); err != nil || !a.state.AskAgain {
		return err
	}
	return a.askAgain(ctx)
}

func (a *Agent) askAgain(ctx context.Context) error {
	return a.send(ctx, a.authorize(a.state.Wanted.Licenses, nil))
}

func (a *Agent) idDue() int64 {
	if a.state.Instance == "" || a.state.pending() != nil {
		return never
	}
	return a.state.RenewIDAt - a.now()
}

func (a *Agent) storeTime(context.Context) error {
	a.save()
	return a.remind()
}

// remind returns a failure of the folder, once a minute.
func (a *Agent) remind() error {
	if a.storageFailure() == nil || a.uptime < a.remindAt {
		return nil
	}
	a.remindAt = a.uptime + minute
	return a.storageFailure()
}

// storeDue keeps a clock that is set back from making licenses longer.
func (a *Agent) storeDue() int64 {
	if a.passedAnEnd() {
		return 0
	}
	if a.failure != nil {
		return a.remindAt - a.uptime
	}
	if !a.state.hasBorrowed() && a.nextEnd(0) == forever {
		return never
	}
	a.tick()
	return a.storeAt - a.uptime
}

func (s *state) hasBorrowed() bool {
	for _, l := range s.Grant.Licenses {
		if l.BorrowedUntil != 0 {
			return true
		}
	}
	return s.UseUntil != 0
}
