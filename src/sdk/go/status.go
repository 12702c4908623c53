package licraft

import "time"

// State sums up a Status.
type State string

// The states of a product.
const (
	Unregistered    State = "unregistered"
	NoLicensesInUse State = "no-licenses-in-use"
	Authorized      State = "authorized"
	OutOfCompliance State = "out-of-compliance" // Restrict nothing before Status.EnforceFrom.
	Expired         State = "expired"           // Show "Authorization Expired". The product may restrict its functions.
)

// Status is a copy of what the agent knows. A date that does not apply is zero.
type Status struct {
	State                             State
	Instance, Account, VirtualAccount string
	ExportControlled                  bool
	Licenses                          map[string]License // By tag.
	Refused                           []Refusal
	Meters                            []Meter
	Records                           int  // Usage records that are not acknowledged yet.
	Pending                           bool // A request has no outcome yet.

	Now                               time.Time // Compare dates with this, not with time.Now().
	NextContact, Expires, EnforceFrom time.Time
	NextReport, RenewID               time.Time

	StorageFailure string // Why the folder cannot be read or written (the licenses stay), or why inherited seats do not count.
	ReadsOnly      bool   // This agent does not renew: another one cannot share the folder, or the folder is read-only.
	Place          int64  // While this process waits for seats: the place in the queue, from 1. It can grow.
	Waiting        bool   // The wait of Queue goes on. Unlike Place, this is also set in an outage.
	Outage         string // While no server responds: since when, what that means for the product, and which servers were tried.
}

func (s Status) counts() counts {
	usable := counts{}
	for tag, license := range s.Licenses {
		if license.Count > 0 {
			usable[tag] = license.Count
		}
	}
	return usable
}

// MayRestrict tells whether the authorization has expired, or the enforcement date has come.
func (s Status) MayRestrict() bool {
	return s.State == Expired || !s.EnforceFrom.IsZero() && !s.Now.Before(s.EnforceFrom)
}

// License is one license of the last answer, or of a license file.
type License struct {
	Name          string
	Count         int64 // How many the product may use now.
	InCompliance  bool
	Seat          bool
	BorrowedUntil time.Time
	Attributes    map[string]string
	PaidUntil     time.Time // The first moment that is not paid for. It can be in the past.
	ValidUntil    time.Time // From then on Count is 0, also without a network.
	Stopped       Reason    // Why Count is 0. Empty if it is not, or if the product is giving the license back.
}

// Reason tells why a license that the server has granted does not count.
type Reason string

// The reasons, in the words to show.
const (
	ReasonExpired           Reason = "Expired"             // The term and its grace are over, or the borrowed time.
	ReasonLeaseEnded        Reason = "Lease Ended"         // The seat was not renewed in time.
	ReasonNotProven         Reason = "Not Proven"          // The vendor's proof is missing, or has expired under Config.RequireProof.
	ReasonVersionNotAllowed Reason = "Version Not Allowed" // The license is not for this version or release date.
)

// Refusal is a count that the server has not granted.
type Refusal struct {
	Tag, Code, Detail string
	Count, Free       int64
	Cause             Cause
}

// Meter tells how the use of a tag is counted.
type Meter struct{ Tag, Unit, Period string }

// Count tells how many of a license the product may use now. It never waits for the network.
func (a *Agent) Count(tag string) int64 {
	if a.files != nil && a.files.taken.has(tag) {
		return a.Status().Licenses[tag].Count
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refresh()
	var count int64
	for _, l := range a.state.Grant.Licenses {
		if l.Tag == tag && !a.claim.reclaimed.has(tag) {
			held, _ := a.held(l)
			count = least(held, a.judge(l, a.now()).count)
		}
	}
	for _, inherited := range a.inheritedLicenses() {
		if inherited.tag == tag {
			count = inherited.addedTo(count)
		}
	}
	return count
}

// held is the granted count, until the lease or the borrowed time ends.
func (a *Agent) held(l granted) (int64, Reason) {
	switch now := a.now(); {
	case l.BorrowedUntil != 0:
		if now >= l.BorrowedUntil {
			return 0, ReasonExpired
		}
		if a.userChanged() {
			return 0, ""
		}
	case l.LeaseSeconds != 0:
		held := a.seats.leases[l.Tag]
		if a.uptime >= held.End || a.seats.abandoned && a.slot != nil {
			return 0, ReasonLeaseEnded
		}
		return least(l.Count, held.Count), ""
	case a.state.UseUntil != 0 && now >= a.state.UseUntil:
		return 0, ReasonExpired
	}
	return l.Count, ""
}

// Status tells all that the agent knows. It never waits for the network.
func (a *Agent) Status() Status {
	status := a.serverStatus()
	if a.files == nil || len(a.files.taken) == 0 || locked(a, func() bool { return a.closed }) {
		return status
	}
	return a.files.addedTo(status)
}

// serverStatus lacks the licenses that a checkout has from license files.
func (a *Agent) serverStatus() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refresh()
	s, g, now := &a.state, &a.state.Grant, a.now()
	status := Status{
		State: s.Compliance, Instance: s.Instance, Licenses: map[string]License{}, ReadsOnly: a.readsOnly(),
		Account: s.Owner.Account, VirtualAccount: s.Owner.VirtualAccount, ExportControlled: s.Owner.ExportControlled,
		Refused: withKnownCauses(g.Refused), Meters: append([]Meter(nil), s.Usage.Meters...),
		Records: len(s.Usage.Records), Pending: s.pending() != nil, Now: date(now), NextReport: date(s.Usage.NextReport),
		NextContact: date(g.NextContact), Expires: date(g.Expires), EnforceFrom: date(g.EnforceFrom), RenewID: date(s.RenewIDAt),
	}
	if status.Waiting = a.isWaiting(); status.Waiting {
		status.Place = a.queue.Place
	}
	if err := a.storageFailure(); err != nil {
		status.StorageFailure = err.Error()
	} else if err := a.inheritanceFailure(); err != nil {
		status.StorageFailure = err.Error()
	}
	allBorrowed, allStopped := len(g.Licenses) > 0, len(g.Licenses) > 0
	for _, l := range g.Licenses {
		v := a.judge(l, now)
		held, stopped := a.held(l)
		status.Licenses[l.Tag] = newLicense(l, v, held, stopped)
		if v.beyondPurchase && v.stopped == "" {
			status.State = OutOfCompliance
		}
		if status.EnforceFrom.IsZero() || v.enforceFrom < status.EnforceFrom.UnixMilli() {
			status.EnforceFrom = endDate(v.enforceFrom)
		}
		allBorrowed, allStopped = allBorrowed && l.BorrowedUntil > now, allStopped && v.stopped != ""
	}
	switch {
	case s.Instance == "":
		status.State = Unregistered
	case allStopped:
		status.State = Expired
	case g.Expires == 0:
		status.State = NoLicensesInUse
	case now >= g.Expires && !allBorrowed:
		status.State = Expired
	}
	a.hideReclaimed(&status)
	a.addInherited(&status)
	status.Outage = a.outageLine(status.counts())
	return status
}

func newLicense(l granted, v verdict, held int64, stopped Reason) License {
	if v.stopped != "" {
		stopped = v.stopped
	}
	attributes := map[string]string{}
	for name, text := range v.attributes {
		attributes[name] = text
	}
	return License{
		Name: l.Name, Count: least(held, v.count), InCompliance: l.Status == "in-compliance" && !v.beyondPurchase && v.stopped == "",
		Seat: l.LeaseSeconds != 0, BorrowedUntil: date(l.BorrowedUntil), Attributes: attributes,
		PaidUntil: endDate(v.paidUntil), ValidUntil: endDate(v.validUntil), Stopped: stopped,
	}
}

func endDate(ms int64) time.Time {
	if ms == forever {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

func date(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}
