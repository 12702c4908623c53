package licraft

// What a checkout writes to the log for its user.

import "time"

// maxOutageNotices limits the different reasons for one outage. The first attempt may end after the first notice.
const maxOutageNotices = 3

func (s *Seat) tell(notice string) { s.agent.config.Log.Printf("licraft: %s", notice) }

func (s *Seat) tellGrace() {
	for _, notice := range s.agent.graceNotices(s.licenses) {
		if !s.told[notice] {
			s.told[notice] = true
			s.tell(notice)
		}
	}
}

func (s *Seat) tellOutage() {
	if notice := s.agent.newOutageNotice(); notice != "" {
		s.tell(notice)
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

// watchOutage tells the user from another goroutine, because the caller is blocked in its attempt.
func (s *Seat) watchOutage() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		ticker := time.NewTicker(lookForOutageEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				s.tellOutage()
			case <-stopped:
				return
			}
		}
	}()
	return func() { stopped <- struct{}{} }
}
