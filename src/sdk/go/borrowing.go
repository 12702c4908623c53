package licraft

// LICRAFT_BORROW, with which a user makes a checkout borrow its licenses.

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	borrowVariable = "LICRAFT_BORROW"
	maxBorrowDays  = 365 // No license policy allows a longer period.
)

// borrowDaysOfEnvironment returns 0 if the variable is empty.
func borrowDaysOfEnvironment() (int, error) {
	value := strings.TrimSpace(os.Getenv(borrowVariable))
	if value == "" {
		return 0, nil
	}
	days, err := strconv.Atoi(value)
	if err != nil || days < 1 || days > maxBorrowDays {
		return 0, fail(CodeInvalid, "%s: %q is not a number of days from 1 to %d; correct it, or unset it",
			borrowVariable, value, maxBorrowDays)
	}
	return days, nil
}

// borrow turns the licenses that the checkout has just got into borrowed ones, and logs the outcome.
// After a denial, the product works on with its lease.
func (s *Seat) borrow(ctx context.Context, days int) {
	a := s.agent
	switch {
	case s.borrowed().covers(s.licenses):
	case a.config.Ephemeral || a.inheritsAny(s.licenses):
		a.config.Log.Printf("licraft: %s is ignored, because a job cannot borrow", borrowVariable)
	case s.Status().Pending:
		a.config.Log.Printf("licraft: %s is ignored, because no server responds", borrowVariable)
	default:
		if err := a.Borrow(ctx, days, s.licenses.union(s.borrowed())); err != nil {
			a.config.Log.Printf("licraft: borrowing has failed: %v", err)
			return
		}
		status := s.Status()
		for _, tag := range s.licenses.sortedTags() {
			a.config.Log.Printf("licraft: %s", borrowNotice(status, tag))
		}
	}
}

func borrowNotice(status Status, tag string) string {
	for _, denial := range status.Refused {
		if denial.Tag == tag {
			return tag + " is not borrowed: " + denial.Detail
		}
	}
	if until := status.Licenses[tag].BorrowedUntil; !until.IsZero() {
		return tag + " is borrowed until " + until.UTC().Format(time.RFC3339)
	}
	return tag + " is not borrowed"
}
