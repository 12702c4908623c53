package licraft

import (
	"context"
	"errors"
	"path/filepath"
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
	agent     *Agent
	licenses  counts
	limit     time.Duration // Of the wait at the start, and for reclaimed seats.
	comebacks chan comeback
	patience  time.Duration   // For a lost license.
	failure   chan error      // Why the last wait for one has failed.
	told      map[string]bool // The grace notices in the log.

	stopRenewing context.CancelFunc
	hasStopped   chan struct{}
	closing      sync.Once
	closeResult  error
}

// Checkout registers the product if necessary, and gets all of licenses. It waits up to limit for seats and for the
// server, and logs within 2 seconds if no server can be reached. See also Config.ServerWait. The product runs as a job
// if the token is for jobs.
//
// If a license is counted by run, each Checkout holds its own seats. Only one that starts in the goroutine of an open
// Checkout is nested in it, and uses its seats.
//
// ctx only cancels this call: the licenses are held until Close. If a license is denied, the Error has the code and the
// cause of the denial, and the other licenses are released. The licenses end after their term and its grace period.
// During the grace period, Config.Log gets the date. If LICRAFT_BORROW is set, it
// does what Seat.Borrow does with that many days.
func Checkout(ctx context.Context, config Config, licenses map[string]int64, limit time.Duration) (*Seat, error) {
	if err := validateCounts(licenses); err != nil {
		return nil, err
	}
	borrowDays, err := borrowDaysOfEnvironment()
	if err != nil {
		return nil, err
	}
	agent, err := openForCheckout(config, counts{}.union(licenses))
	if err != nil {
		return nil, err
	}
	seat := &Seat{agent: agent, licenses: agent.runLicenses, told: map[string]bool{}, hasStopped: make(chan struct{})}
	seat.failure = make(chan error, 1)
	seat.limit = limit
	seat.comebacks = make(chan comeback)
	seat.patience = duration(most(limit.Milliseconds(), agent.config.Timeout.Milliseconds()))
	err = seat.acquireForWork(ctx)
	// A request to borrow cannot wait in the queue, so it comes second.
	if err == nil && borrowDays != nil {
		err = seat.obeyBorrowVariable(ctx, *borrowDays)
	}
	if err != nil {
		if unreleased := seat.releaseAndClose(leaveWithin); unreleased != nil {
			agent.config.Log.Printf("licraft: cannot clean up after the failed checkout: %v", unreleased)
		}
		return nil, err
	}
	seat.tellGrace()
	agent.offerSeats()
	// While the wrapper lives, it requests its lost seats again, and must not compete with its own job.
	outerJobs := agent.outerJobs()
	hasInherited := agent.inheritsAny(licenses)
	rejoins := func() bool { return !hasInherited || agent.outerJobs() < outerJobs }
	renewing, stop := context.WithCancel(context.Background())
	seat.stopRenewing = stop
	go seat.renew(renewing, rejoins)
	return seat, nil
}

func openForCheckout(config Config, licenses counts) (*Agent, error) {
	hasFolder := config.Folder != ""
	if !hasFolder && !config.Ephemeral {
		// A job or run needs no home directory. Any other product gets this error from newAgent.
		config.Folder, _ = config.defaultFolder()
	}
	found, err := config.givenConnection()
	if err != nil {
		return nil, err
	}
	if found.own != nil {
		config.Ephemeral = config.Ephemeral || found.own.isForJobs
	} else if !hasFolder && !hasStateOrBorrower(config.Folder) {
		// Inside `licraft agent run`, it uses the seats of that job, and leaves no directory behind.
		config.Ephemeral = true
	}
	if config.Ephemeral || len(licenses) == 0 {
		return newAgent(config, role{isCheckout: true, runLicenses: licenses})
	}
	if config.Folder != "" {
		// A run may first need the directory after the product has changed its working directory.
		if config.Folder, err = filepath.Abs(config.Folder); err != nil {
			return nil, fail(CodeInvalid, "cannot find the state directory: %w; set Config.Folder to an absolute path", err)
		}
	}
	config.setDefaults()
	return (&placement{config: config, licenses: licenses, hasToken: found.own != nil}).open()
}

// Held is false while a license is lost, reclaimed or freed, and after Close. The Seat, or `licraft agent run`, waits
// for a lost one again, unless it is idle.
func (s *Seat) Held() bool { return !s.isClosed() && s.Status().counts().covers(s.licenses) }

func (s *Seat) isClosed() bool {
	select {
	case <-s.hasStopped:
		return true
	default:
		return false
	}
}

// Ensure returns at once while the licenses are held. For one that is lost, as after a suspension, it waits as long
// as Checkout, and at least for one timeout. It ends Idle, and requests reclaimed or freed seats as Checkout does.
func (s *Seat) Ensure(ctx context.Context) error {
	for begun := time.Now(); ; {
		// A freed seat can be given up while this waits.
		if err := s.wake(ctx); err != nil || s.Held() {
			return err
		}
		s.tellOutage()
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

// Status is that of the agent.
func (s *Seat) Status() Status { return s.agent.Status() }

// Agent is for other calls, such as Measure. The Seat runs it and closes it.
func (s *Seat) Agent() *Agent { return s.agent }

// Close releases the licenses, except those that are borrowed or that other processes need.
// After an error, seats are free when their lease ends. Further calls return the same result.
func (s *Seat) Close() error {
	s.closing.Do(func() {
		s.stopRenewing()
		<-s.hasStopped
		s.agent.withdrawOffer()
		s.closeResult = s.releaseAndClose(releaseTimeout)
	})
	return s.closeResult
}

// borrowed licenses must work offline, and outlast the checkout. Those of an enclosing checkout are not among them.
func (s *Seat) borrowed() counts {
	usable := s.Status().counts()
	return usable.filter(locked(s.agent, s.agent.borrowed).has)
}

// acquire waits up to limit, but only up to serverWait for a silent server.
func (s *Seat) acquire(ctx context.Context, limit, serverWait time.Duration) error {
	a := s.agent
	ctx = withTimeLimit(ctx, limit, serverWait)
	stopWatching := s.watchOutage()
	defer stopWatching()
	begun := time.Now()
	left := func() time.Duration { return limit - time.Since(begun) }
	isUnknown := false
	pause := second
	for !s.borrowed().covers(s.licenses) {
		wasRegistered := s.Status().Instance != ""
		err := s.register(ctx, isUnknown)
		if request := s.licenses.union(s.borrowed()); err == nil && limit > 0 {
			err = a.wait(ctx, left(), request, s.isHopeless)
		} else if err == nil {
			err = a.Request(ctx, request)
		}
		hasMoved, err := s.relocate(ctx, err)
		canRegister := locked(a, a.canRegister)
		wasRemoved := wasRegistered && s.Status().Instance == "" && canRegister
		isTemporary := !isPermanent(err) || locked(a, a.isBatchJob) && details(err).Code == "token-exhausted"
		switch {
		case ctx.Err() != nil:
			return fail(CodeUnreachable, "the checkout has ended: %w", ctx.Err())
		case hasMoved:
			isUnknown = false
			continue
		case err == nil || isTemporary && s.Held() && !locked(a, a.mustBecomeRun):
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
	if !isUnknown && (s.Status().Instance != "" || s.Held()) {
		return nil
	}
	a.mu.Lock()
	token := a.tokenOrDefault("")
	canRegister := a.canRegister()
	skipped := a.allSkipped
	isJob := a.config.Ephemeral
	a.mu.Unlock()
	if !canRegister && skipped != nil {
		return skipped
	}
	if !canRegister {
		return errUnconnected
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
	status := s.Status()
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
	defer close(s.hasStopped)
	a := s.agent
	var rejoinAt time.Time
	for s.sleepOrComeBack(ctx); ctx.Err() == nil; s.sleepOrComeBack(ctx) {
		var err error
		isHeld := s.Held()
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
		s.tellGrace()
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
	if holdsAny := !s.borrowed().covers(s.Status().counts()); holdsAny {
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
	case s.Status().Instance == "" || s.borrowed().covers(s.licenses):
		return nil
	case locked(s.agent, s.agent.isTransient):
		return s.agent.Deregister(ctx)
	}
	return s.agent.returnAll(ctx)
}
