package licraft

// A checkout borrows its licenses and returns them, on a call of the product or because the user has set LICRAFT_BORROW.

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
)

const (
	borrowVariable = "LICRAFT_BORROW"
	maxBorrowDays  = 365 // No license policy allows a longer period.
)

// Borrow borrows the licenses for use without a network. The vendor or the administrator can allow fewer days; the
// Status has the date. With 0 days, it returns all borrowed licenses, and the product goes on with a lease.
//
// It fails if borrowing is denied, or if no server responds within a few seconds. The seat then stays as it was,
// unless the connection breaks during the request: the Status has its outcome after the next contact.
// Licenses from a license file need no network anyway, and stay as they are.
func (s *Seat) Borrow(ctx context.Context, days int) error {
	if days < 0 || days > maxBorrowDays {
		return fail(CodeInvalid, "borrowing for %d days: expected 0 to %d", days, maxBorrowDays)
	}
	// Another request would end the wait.
	if err := s.verdict(); err != nil && !isDone(s.hasStarted) {
		return err
	}
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	err := s.borrow(ctx, days)
	if err == nil {
		s.tellBorrowing()
	}
	return err
}

func (s *Seat) borrow(ctx context.Context, days int) error {
	switch {
	case s.isClosed():
		return errClosed
	case s.needsOnlyFiles():
		return nil
	case days == 0:
		_, err := s.endBorrowing(ctx)
		return err
	case s.usesJobSeats():
		return fail("not-borrowable", "A job cannot borrow its licenses.")
	}
	// A request to borrow cannot wait in the queue.
	if err := s.verdict(); err != nil {
		return err
	}
	if err := s.requireServer(ctx, "nothing was borrowed"); err != nil {
		return err
	}
	if err := s.requestBorrowing(ctx, days); err != nil {
		return err
	}
	for _, denial := range s.agent.serverStatus().Refused {
		if s.licenses.has(denial.Tag) {
			return s.denied(denial)
		}
	}
	return nil
}

func (s *Seat) requestBorrowing(ctx context.Context, days int) error {
	if err := s.agent.prepareToBorrow(ctx); err != nil {
		return err
	}
	return s.agent.Borrow(ctx, days, s.licenses.union(s.borrowed()))
}

func (s *Seat) usesJobSeats() bool {
	return locked(s.agent, s.agent.isBatchJob) || s.agent.inheritsAny(s.licenses)
}

// requireServer fails soon unless a server responds. A request that has failed stays open, and the agent would carry it
// out later, although the user was told that nothing has changed. So the first request changes nothing.
func (s *Seat) requireServer(ctx context.Context, unchanged string) error {
	err := s.agent.requestAtServer(withTimeLimit(ctx, 0, 0), s.licenses.union(s.borrowed()), false)
	var text noResponse
	if errors.As(err, &text) {
		text.failures += "; " + unchanged
		return &Error{Code: CodeUnreachable, wrapped: text}
	}
	return err
}

// endBorrowing returns all borrowed licenses, and keeps those of the checkout in use. The result has their tags.
func (s *Seat) endBorrowing(ctx context.Context) (string, error) {
	a := s.agent
	if locked(a, a.isBorrowedElsewhere) {
		const why = "another run of the product is using it; return it there, or close that run first"
		return "", fail(CodeInvalid, "%s stays borrowed: %s", strings.Join(s.licenses.sortedTags(), ", "), why)
	}
	borrowed := a.borrowedAtServer()
	if len(borrowed) == 0 {
		return "", nil
	}
	tags := strings.Join(borrowed.sortedTags(), ", ")
	if err := s.requireServer(ctx, tags+" stays borrowed"); err != nil {
		return "", err
	}
	if err := a.requestAtServer(ctx, s.licenses, true); err != nil {
		return "", err
	}
	if stillBorrowed := a.borrowedAtServer(); len(stillBorrowed) > 0 {
		const why = "the license server has ignored the return; ask your license administrator to upgrade it"
		return "", fail(CodeInvalid, "%s stays borrowed: %s", strings.Join(stillBorrowed.sortedTags(), ", "), why)
	}
	return tags, nil
}

// requestAtServer is Request, but it asks the server even if other processes have the licenses.
func (a *Agent) requestAtServer(ctx context.Context, licenses counts, endsBorrowing bool) error {
	return a.call(ctx, func() error {
		return a.withClaim(claim{Kind: claimRequested, Licenses: a.notInherited(licenses)}, func(total counts) error {
			r := a.authorize(total, nil)
			r.EndsBorrowing = endsBorrowing
			return a.carryOut(ctx, r)
		})
	})
}

// borrowedAtServer has a count of 1 for each borrowed license, even if the product has stopped using it: the server may
// not have got its return.
func (a *Agent) borrowedAtServer() counts {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refresh()
	borrowed := counts{}
	for _, l := range a.state.Grant.Licenses {
		if l.BorrowedUntil > a.now() {
			borrowed[l.Tag] = 1
		}
	}
	return borrowed
}

// borrowDaysOfEnvironment returns nil if the variable is empty.
func borrowDaysOfEnvironment() (*int, error) {
	value := strings.TrimSpace(os.Getenv(borrowVariable))
	if value == "" {
		return nil, nil
	}
	days, err := strconv.Atoi(value)
	if err != nil || days < 0 || days > maxBorrowDays {
		return nil, fail(CodeInvalid, "%s: %q is not a number of days from 0 to %d; correct it, or unset it",
			borrowVariable, value, maxBorrowDays)
	}
	return &days, nil
}

// obeyBorrowVariable runs when the checkout has just got its licenses, and logs the outcome. Only a failed return is an
// error.
func (s *Seat) obeyBorrowVariable(ctx context.Context, days int) error {
	if days > 0 {
		s.tellBorrowing(s.borrowIfPossible(ctx, days)...)
		return nil
	}
	tags, err := s.endBorrowing(ctx)
	if err != nil || tags == "" {
		return err
	}
	s.tellBorrowing(tags + " is no longer borrowed")
	if !s.holdsRest() {
		// The response to the return can deny a license, for example because it has expired.
		return s.acquireForWork(ctx)
	}
	return nil
}

// borrowIfPossible lets the product work on with its lease after a denial. It returns what to tell the user.
func (s *Seat) borrowIfPossible(ctx context.Context, days int) (notices []string) {
	switch {
	case s.borrowed().covers(s.licenses):
		return nil
	case s.usesJobSeats():
		return []string{borrowVariable + " is ignored, because a job cannot borrow"}
	case s.agent.serverStatus().Pending:
		return []string{borrowVariable + " is ignored, because no server responds"}
	}
	if err := s.requestBorrowing(ctx, days); err != nil {
		return []string{"borrowing has failed: " + err.Error()}
	}
	status := s.agent.serverStatus()
	for _, tag := range s.licenses.sortedTags() {
		notices = append(notices, borrowNotice(status, tag))
	}
	return notices
}

func borrowNotice(status Status, tag string) string {
	for _, denial := range status.Refused {
		if denial.Tag == tag {
			return tag + " is not borrowed: " + denial.Detail
		}
	}
	if until := status.Licenses[tag].BorrowedUntil; !until.IsZero() {
		return borrowedText(tag, until.UnixMilli())
	}
	return tag + " is not borrowed"
}
