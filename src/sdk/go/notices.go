package licraft

// What a checkout tells its user.

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	// maxOutageNotices limits the different reasons for one outage. The first attempt may end after the first notice.
	maxOutageNotices = 3
	// The shortest time between two lines about the queue position.
	betweenPositions = 5 * time.Second
	// A trial counts down this many days.
	lastDaysOfTrial = 7
)

// telling is what a Seat has written to the log.
type telling struct {
	sync.Mutex
	licenses   []string // The last notices about the licenses.
	borrowing  []string // The result of LICRAFT_BORROW.
	position   string
	positionAt time.Time
}

// Notices are what a product without a terminal should show its user: a trial, the last day of a grace period or of a
// borrowed license, and the result of LICRAFT_BORROW. While a license is missing, they also have the queue position,
// that no server can be reached, and why a license file does not help. Config.Log gets them too.
// It never waits for the network.
func (s *Seat) Notices() []string {
	s.told.Lock()
	notices := append([]string(nil), s.told.borrowing...)
	s.told.Unlock()
	notices = append(notices, s.licenseNotices()...)
	if s.holdsRest() {
		return notices
	}
	notices = appendText(notices, s.positionNotice())
	notices = appendText(notices, locked(s.agent, s.agent.outageNotice))
	if denial := s.files.denial(s.licenses); denial != nil {
		notices = append(notices, denial.Error())
	}
	return notices
}

// appendText skips an empty text.
func appendText(texts []string, text string) []string {
	if text == "" {
		return texts
	}
	return append(texts, text)
}

func (s *Seat) licenseNotices() []string {
	return append(s.files.notices(), s.agent.notices(s.licenses)...)
}

// notices are about those of the licenses that the product holds: a grace period, a trial, and the end of borrowing.
func (a *Agent) notices(licenses counts) (notices []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.now()
	for _, l := range a.state.Grant.Licenses {
		v := a.judge(l, now)
		if !licenses.has(l.Tag) || v.stopped != "" {
			continue
		}
		if v.graceEnds != forever {
			notices = append(notices, graceText(l.Tag, v.graceEnds, "your license administrator"))
		}
		if p := a.state.proofs[l.Tag]; p != nil {
			notices = appendText(notices, trialText(l.Tag, p.trialEnd(now), now))
		}
		if l.BorrowedUntil > now {
			notices = append(notices, borrowedText(l.Tag, l.BorrowedUntil))
		}
	}
	return notices
}

func (s *Seat) positionNotice() string {
	status := s.agent.serverStatus()
	missing := s.licenses.missing(status.counts()).sortedTags()
	if status.Place == 0 || len(missing) == 0 {
		return ""
	}
	return fmt.Sprintf("Waiting for %s: position %d in the queue.", strings.Join(missing, ", "), status.Place)
}

func dayText(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02") }

// lastDay is that of something with this exclusive end.
func lastDay(end int64) string { return dayText(end - 1) }

// graceText names the renewer, whom the user must ask.
func graceText(tag string, stop int64, renewer string) string {
	return fmt.Sprintf("The term of %s has ended. It works until %s (UTC). Ask %s to renew it.", tag, lastDay(stop), renewer)
}

// trialText is empty if there is no trial, or if it has ended.
func trialText(tag string, end, now int64) string {
	if end == forever || end <= now {
		return ""
	}
	days := (end - now + day - 1) / day
	if days > lastDaysOfTrial {
		return fmt.Sprintf("%s is a trial. It works until %s (UTC).", tag, lastDay(end))
	}
	left := fmt.Sprintf("in %d days", days)
	if days == 1 {
		left = "today"
	}
	return fmt.Sprintf("The trial of %s ends %s. It works until %s (UTC). Ask the vendor for a license.", tag, left, lastDay(end))
}

func borrowedText(tag string, until int64) string {
	return tag + " is borrowed until " + dateText(until)
}

func (s *Seat) tell(notice string) { s.agent.config.Log.Printf("licraft: %s", notice) }

// tellNews logs the notices about the licenses that have changed.
func (s *Seat) tellNews() {
	notices := s.licenseNotices()
	s.told.Lock()
	before := s.told.licenses
	s.told.licenses = notices
	s.told.Unlock()
	for _, notice := range notices {
		if !contains(before, notice) {
			s.tell(notice)
		}
	}
}

// tellBorrowing logs the result of LICRAFT_BORROW, and keeps it for Notices in place of an earlier one.
func (s *Seat) tellBorrowing(notices ...string) {
	// The date of a borrowed license is a notice at every start.
	lasting := s.agent.notices(s.licenses)
	var kept []string
	for _, notice := range notices {
		if !contains(lasting, notice) {
			kept = append(kept, notice)
			s.tell(notice)
		}
	}
	s.told.Lock()
	defer s.told.Unlock()
	s.told.borrowing = kept
}

func (s *Seat) tellWait() {
	for _, notice := range []string{s.agent.newOutageNotice(), s.newPositionNotice()} {
		if notice != "" {
			s.tell(notice)
		}
	}
}

// newOutageNotice returns each notice of an outage only once.
func (a *Agent) newOutageNotice() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	notice := a.outageNotice()
	if notice == "" || len(a.outage.told) >= maxOutageNotices || contains(a.outage.told, notice) {
		return ""
	}
	a.outage.told = append(a.outage.told, notice)
	return notice
}

func (s *Seat) newPositionNotice() string {
	notice := s.positionNotice()
	s.told.Lock()
	defer s.told.Unlock()
	if notice == "" || notice == s.told.position || time.Since(s.told.positionAt) < betweenPositions {
		return ""
	}
	s.told.position = notice
	s.told.positionAt = time.Now()
	return notice
}

// watchWait tells the user from another goroutine, because the caller is blocked in its attempt.
func (s *Seat) watchWait() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		ticker := time.NewTicker(lookForOutageEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				s.tellWait()
			case <-stopped:
				return
			}
		}
	}()
	return func() {
		stopped <- struct{}{}
		s.told.Lock()
		defer s.told.Unlock()
		s.told.position = ""
		s.told.positionAt = time.Time{}
	}
}
