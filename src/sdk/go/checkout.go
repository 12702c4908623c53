package licraft

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// Others may wait for the seats, so a release outlasts a slow failover.
	releaseTimeout = 10 * time.Second
	// The pause before a lost seat is requested again, after a wait for it has failed.
	rejoinAfter = 30 * time.Second
)

// temporaryDenials can end without a change by an administrator or the vendor.
var temporaryDenials = map[string]bool{"queued": true, "not-enough-licenses": true, "seats-recovering": true, "user-capped": true}

// Seat is the licenses of a Checkout. A goroutine renews them until Close. It is safe for concurrent use.
type Seat struct {
	agent      *Agent
	given      Config // As the product has passed it, with the defaults.
	files      *licenseFiles
	licenses   counts        // Those that no license file covers.
	limit      time.Duration // Of the wait at the start, and for reclaimed seats.
	borrowDays *int          // From LICRAFT_BORROW, or nil.
	comebacks  chan comeback
	patience   time.Duration // For a lost license.
	failure    chan error    // Why the last wait for one has failed.
	told       telling

	hasStarted   chan struct{} // Closed when the first wait has its result.
	startFailure error

	stopWaiting  context.CancelFunc
	stopRenewing context.CancelFunc
	hasStopped   chan struct{}
	closing      sync.Once
	closeResult  error
}

// Held is false while a license is lost, reclaimed or freed, and after Close. The Seat, or `licraft agent run`, waits
// for a lost one again, unless it is idle.
func (s *Seat) Held() bool { return !s.isClosed() && s.holdsRest() && s.files.isHeld() }

// holdsRest tells whether it has the licenses that no file covers.
func (s *Seat) holdsRest() bool { return s.agent.serverStatus().counts().covers(s.licenses) }

func (s *Seat) needsOnlyFiles() bool { return len(s.files.taken) > 0 && len(s.licenses) == 0 }

func (s *Seat) isClosed() bool { return isDone(s.hasStopped) }

func isDone(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// Ensure returns at once while the licenses are held. For one that is lost, as after a suspension, it waits as long
// as Checkout, and at least for one timeout. It ends Idle, and requests reclaimed or freed seats as Checkout does.
// After StartCheckout, it waits for the result of the checkout. If ctx ends first, the checkout waits on.
func (s *Seat) Ensure(ctx context.Context) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	for begun := time.Now(); ; {
		// A freed seat can be given up while this waits.
		if err := s.wake(ctx); err != nil {
			return err
		}
		if s.isClosed() {
			return errClosed
		}
		if s.holdsRest() {
			return s.files.ensure()
		}
		s.tellWait()
		if err := s.agent.outageAfter(time.Since(begun)); err != nil {
			return err
		}
		if time.Since(begun) >= s.patience {
			return s.verdict()
		}
		select {
		case err := <-s.failure:
			return err
		case <-s.hasStopped:
			return errClosed
		case <-ctx.Done():
			return fail(CodeUnreachable, "the wait has ended: %w", ctx.Err())
		case <-time.After(lookForOutageEvery):
		}
	}
}

// outageAfter is the error for a caller who has waited for a lost seat, if that is too long without a server.
func (a *Agent) outageAfter(waited time.Duration) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	limit := a.config.ServerWait
	if !a.outage.isReported() || waited < limit || time.Since(a.outage.since) < limit {
		return nil
	}
	return a.unreachable(limit)
}

func (s *Seat) clearFailure() {
	select {
	case <-s.failure:
	default:
	}
}

// Status is that of the agent. It includes the licenses from license files.
func (s *Seat) Status() Status { return s.agent.Status() }

// Agent is for other calls, such as Measure. The Seat runs it and closes it.
func (s *Seat) Agent() *Agent { return s.agent }

// Close releases the licenses, except those that are borrowed or that other processes need.
// After an error, seats are free when their lease ends. Further calls return the same result.
func (s *Seat) Close() error {
	s.closing.Do(func() {
		s.stopWaiting()
		s.stopRenewing()
		<-s.hasStopped
		// A failed start has released them itself.
		if s.startFailure == nil {
			s.agent.withdrawOffer()
			s.closeResult = s.releaseAndClose(releaseTimeout)
		}
	})
	return s.closeResult
}

// borrowed licenses must work offline, and outlast the checkout. Those of an enclosing checkout are not among them.
func (s *Seat) borrowed() counts {
	usable := s.agent.serverStatus().counts()
	return usable.filter(locked(s.agent, s.agent.borrowed).has)
}

// acquire waits up to limit, but only up to serverWait for a silent server.
func (s *Seat) acquire(ctx context.Context, limit, serverWait time.Duration) error {
	a := s.agent
	ctx = withTimeLimit(ctx, limit, serverWait)
	stopWatching := s.watchWait()
	defer stopWatching()
	begun := time.Now()
	left := func() time.Duration { return limit - time.Since(begun) }
	isUnknown := false
	pause := second
	for !s.borrowed().covers(s.licenses) {
		wasRegistered := s.agent.serverStatus().Instance != ""
		err := s.register(ctx, isUnknown)
		if request := s.licenses.union(s.borrowed()); err == nil && limit > 0 {
			err = a.wait(ctx, left(), request, s.isHopeless)
		} else if err == nil {
			err = a.Request(ctx, request)
		}
		hasMoved, err := s.relocate(ctx, err)
		canRegister := locked(a, a.canRegister)
		wasRemoved := wasRegistered && s.agent.serverStatus().Instance == "" && canRegister
		isTemporary := !isPermanent(err) || locked(a, a.isBatchJob) && details(err).Code == "token-exhausted"
		switch {
		case ctx.Err() != nil:
			return fail(CodeUnreachable, "the checkout has ended: %w", ctx.Err())
		case hasMoved:
			isUnknown = false
			continue
		case err == nil || isTemporary && s.holdsRest() && !locked(a, a.mustBecomeRun):
			return s.verdict()
		case wasRemoved:
			continue
		case isUnknownProduct(err) && canRegister && !isUnknown:
			isUnknown = true
			continue
		case !isTemporary || limit <= 0 || left() <= 0:
			return err
		}
		if err := a.sleepWhilePatient(ctx, least(pause/2+upTo(pause/2), left().Milliseconds())); err != nil {
			return err
		}
		pause = least(2*pause, 10*second)
	}
	return a.change(func() error {
		a.claim = claim{Kind: claimRequested, Licenses: s.licenses}
		a.describe()
		return nil
	})
}

func (a *Agent) canRegister() bool { return a.tokenOrDefault("") != "" || a.parent != nil }

// isUnknownProduct tells whether the server does not know the product by its ID and key, as after it was set up anew.
func isUnknownProduct(err error) bool {
	code := details(err).Code
	return code == "instance-unknown" || code == "wrong-key"
}

// register does nothing for a registered product, unless the server does not know that registration.
func (s *Seat) register(ctx context.Context, isUnknown bool) error {
	a := s.agent
	if !isUnknown && (s.agent.serverStatus().Instance != "" || s.holdsRest()) {
		return nil
	}
	a.mu.Lock()
	token := a.tokenOrDefault("")
	canRegister := a.canRegister()
	skipped := a.allSkipped
	isJob := a.config.Ephemeral
	a.mu.Unlock()
	if !canRegister {
		if denial := s.files.denial(s.licenses); denial != nil {
			return denial
		}
		if skipped != nil {
			return skipped
		}
		return s.files.noConnection(s.licenses)
	}
	if isJob {
		return a.prepareRegistration(ctx, token)
	}
	return a.submit(ctx, &request{Type: "register", Token: token}, func() bool { return a.state.Instance != "" && !isUnknown })
}

// denial tells why a license is missing, or is nil. A permanent cause comes first.
func (s *Seat) denial(status Status) (found *Refusal) {
	missing := s.licenses.missing(status.counts())
	for i, denial := range status.Refused {
		if missing.has(denial.Tag) && (found == nil || temporaryDenials[found.Code] && !temporaryDenials[denial.Code]) {
			found = &status.Refused[i]
		}
	}
	return found
}

func (s *Seat) isHopeless(status Status) bool {
	denial := s.denial(status)
	return denial != nil && !temporaryDenials[denial.Code]
}

// verdict is nil if all licenses are held.
func (s *Seat) verdict() error {
	status := s.agent.serverStatus()
	missing := s.licenses.missing(status.counts()).sortedTags()
	if len(missing) == 0 {
		return nil
	}
	if denial := s.denial(status); denial != nil {
		return s.denied(*denial)
	}
	return s.notGranted(status, missing[0])
}

// renew is Run, but can also wait for lost licenses.
func (s *Seat) renew(ctx context.Context, rejoins func() bool) {
	a := s.agent
	var rejoinAt time.Time
	for s.sleepOrComeBack(ctx); ctx.Err() == nil; s.sleepOrComeBack(ctx) {
		var err error
		isHeld := s.holdsRest()
		if isHeld {
			s.clearFailure()
		}
		isIdle, reclaimed := a.idleness()
		wasFreed := a.hasFreedSeats()
		if !rejoins() || isHeld || isIdle || len(reclaimed) > 0 || time.Now().Before(rejoinAt) {
			err = a.maintain(ctx, a.waitFor)
		} else if err = s.acquire(ctx, duration(never), duration(never)); err != nil && !a.hasFreedSeats() {
			rejoinAt = time.Now().Add(rejoinAfter)
			s.clearFailure()
			s.failure <- err
		}
		if errors.Is(err, errClosed) || ctx.Err() != nil {
			return
		} else if err != nil {
			a.config.Log.Printf("licraft: %v", err)
		}
		// The late response to a retried request has the same denial, but only an administrator's lasts.
		if wasFreed {
			a.surrenderFreed()
		}
		a.obeyReclaims()
		s.tellNews()
	}
}

// sleepOrComeBack sleeps until work may be due, and serves Ensure meanwhile.
func (s *Seat) sleepOrComeBack(ctx context.Context) {
	select {
	case request := <-s.comebacks:
		request.result <- s.comeBack(ctx, request)
	case <-time.After(duration(s.agent.nextLook())):
	case <-ctx.Done():
	}
}

func (s *Seat) releaseAndClose(timeout time.Duration) error {
	a := s.agent
	a.mu.Lock()
	if timeout < a.config.Timeout {
		a.config.Timeout = timeout
	}
	a.mu.Unlock()
	unreleased := s.release(context.Background())
	unclosed := a.Close()
	if unreleased == nil {
		return unclosed
	}
	if unclosed != nil {
		a.config.Log.Printf("licraft: %v", unclosed)
	}
	return unreleased
}

func (s *Seat) release(ctx context.Context) error {
	if holdsAny := !s.borrowed().covers(s.agent.serverStatus().counts()); holdsAny {
		return s.giveBack(ctx)
	}
	// Only a response that got lost can have granted a seat, and its lease ends it. That is not worth a wait.
	if err := s.giveBack(briefly(ctx)); isPermanent(err) {
		return err
	}
	return nil
}

func (s *Seat) giveBack(ctx context.Context) error {
	switch {
	case s.agent.mayHaveUnknownSeats():
		return s.agent.Deregister(ctx)
	case s.agent.serverStatus().Instance == "" || s.borrowed().covers(s.licenses):
		return nil
	case locked(s.agent, s.agent.isTransient):
		return s.agent.Deregister(ctx)
	}
	return s.agent.returnAll(ctx)
}
