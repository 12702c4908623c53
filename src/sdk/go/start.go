package licraft

// The start of a checkout, until its first wait has a result.

import (
	"context"
	"path/filepath"
	"time"
)

// Checkout gets all of licenses from the license files of the machine, or else from the server, with which it registers
// the product if necessary. It waits up to limit for seats and for the server, and logs within 2 seconds if no server can
// be reached. See also Config.ServerWait. The product runs as a job if the token is for jobs.
//
// If a license is counted by run, each Checkout holds its own seats. Only one that starts in the goroutine of an open
// Checkout is nested in it, and uses its seats.
//
// ctx only cancels this call: the licenses are held until Close. If a license is denied, the Error has the code and the
// cause of the denial, and the other licenses are released. The licenses end after their term and its grace period.
// Config.Log gets the Seat's Notices. If LICRAFT_BORROW is set, it does what Seat.Borrow does with that many days.
func Checkout(ctx context.Context, config Config, licenses map[string]int64, limit time.Duration) (*Seat, error) {
	seat, err := StartCheckout(ctx, config, licenses, limit)
	if err != nil {
		return nil, err
	}
	if <-seat.hasStarted; seat.startFailure != nil {
		return nil, seat.startFailure
	}
	return seat, nil
}

// StartCheckout is Checkout, but returns at once, so that the product can show the Notices while it waits. Seat.Ensure
// has the result. Close or the end of ctx cancels the wait.
func StartCheckout(ctx context.Context, config Config, licenses map[string]int64, limit time.Duration) (*Seat, error) {
	config.setDefaults()
	noteSettings(&config)
	noteSupport(config.Log, "licenses", func() string { return asPairs(licenses) })
	seat, err := newSeat(config, licenses, limit)
	if err != nil {
		noteSupport(config.Log, "checkout", err.Error)
		return nil, err
	}
	waiting, stopWaiting := context.WithCancel(ctx)
	renewing, stopRenewing := context.WithCancel(context.Background())
	seat.stopWaiting = stopWaiting
	seat.stopRenewing = stopRenewing
	go seat.work(waiting, renewing, goroutineID())
	return seat, nil
}

func newSeat(config Config, licenses counts, limit time.Duration) (*Seat, error) {
	if err := validateCounts(licenses); err != nil {
		return nil, err
	}
	borrowDays, err := borrowDaysOfEnvironment()
	if err != nil {
		return nil, err
	}
	if err := config.check(); err != nil {
		return nil, err
	}
	files, err := findLicenseFiles(config)
	if err != nil {
		return nil, err
	}
	s := &Seat{
		given:      config,
		files:      files,
		licenses:   files.take(licenses),
		limit:      limit,
		borrowDays: borrowDays,
		patience:   duration(most(limit.Milliseconds(), config.Timeout.Milliseconds())),
		comebacks:  make(chan comeback),
		failure:    make(chan error, 1),
		hasStarted: make(chan struct{}),
		hasStopped: make(chan struct{}),
	}
	// The agent then stays in memory, and never registers.
	config.Ephemeral = config.Ephemeral || s.needsOnlyFiles()
	if s.agent, err = openForCheckout(config, s.licenses); err != nil {
		return nil, err
	}
	s.agent.files = files
	return s, nil
}

// chooseFolder sets the default directory, and decides whether a checkout is a job.
func (c *Config) chooseFolder() (hasToken bool, err error) {
	hasFolder := c.Folder != ""
	if !hasFolder && !c.Ephemeral {
		// A job or run needs no home directory. Any other product gets this error from newAgent.
		c.Folder, _ = c.defaultFolder()
	}
	found, err := c.givenConnection()
	if err != nil {
		return false, err
	}
	if found.own != nil {
		c.Ephemeral = c.Ephemeral || found.own.isForJobs
	} else if !hasFolder && !hasStateOrBorrower(c.Folder) {
		// Inside `licraft agent run`, it uses the seats of that job, and leaves no directory behind.
		c.Ephemeral = true
	}
	return found.own != nil, nil
}

func openForCheckout(config Config, licenses counts) (*Agent, error) {
	hasToken, err := config.chooseFolder()
	if err != nil {
		return nil, err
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
	return (&placement{config: config, licenses: licenses, hasToken: hasToken}).open()
}

// work is the goroutine of the Seat: it gets the licenses, and renews them. starter is the product's goroutine.
func (s *Seat) work(waiting, renewing context.Context, starter string) {
	a := s.agent
	s.startFailure = s.start(waiting)
	a.unlockFirst() // The start may have needed no request.
	s.stopWaiting()
	if s.startFailure != nil {
		if unreleased := s.releaseAndClose(leaveWithin); unreleased != nil {
			a.config.Log.Printf("licraft: cannot clean up after the failed checkout: %v", unreleased)
		}
		close(s.hasStopped)
		close(s.hasStarted)
		return
	}
	defer close(s.hasStopped)
	s.tellNews()
	a.offerSeats(starter)
	// While the wrapper lives, it requests its lost seats again, and must not compete with its own job.
	outerJobs := a.outerJobs()
	hasInherited := a.inheritsAny(s.licenses)
	close(s.hasStarted)
	s.renew(renewing, func() bool { return !hasInherited || a.outerJobs() < outerJobs })
}

func (s *Seat) start(ctx context.Context) error {
	defer s.agent.noteState()
	err := s.acquireForWork(ctx)
	// A request to borrow cannot wait in the queue, so it comes second.
	if err == nil && s.borrowDays != nil && !s.needsOnlyFiles() {
		err = s.obeyBorrowVariable(ctx, *s.borrowDays)
	}
	if err == nil {
		noteSupport(s.given.Log, "checkout", func() string { return "it has its licenses" })
		return nil
	}
	noteSupport(s.given.Log, "checkout", err.Error)
	// Without a server, the denial of the files is the error itself.
	if denial := s.files.denial(s.licenses); denial != nil && details(denial).Code != details(err).Code {
		s.tell(denial.Error())
	}
	return err
}

// awaitStart returns the result of the first wait, even if ctx has ended too.
func (s *Seat) awaitStart(ctx context.Context) error {
	select {
	case <-s.hasStarted:
	case <-ctx.Done():
	}
	if !isDone(s.hasStarted) {
		return fail(CodeUnreachable, "the wait has ended: %w", ctx.Err())
	}
	return s.startFailure
}
