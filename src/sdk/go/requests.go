package licraft

import (
	"context"
	"errors"
	"strings"
	"unicode"
)

// The limits of the protocol.
const (
	maxLicenses = 64
	maxTag      = 128
	maxToken    = 256
	maxCount    = 1 << 40
)

var errUnregistered = fail(CodeUnregistered, "the product is not registered; register it with a token first")

// Register registers the product with a token from the operator, or with that of the connection string if token is empty.
// Give borrowed licenses back first.
func (a *Agent) Register(ctx context.Context, token string) error {
	r := &request{Type: "register"}
	err := a.change(func() error {
		r.Token = a.tokenOrDefault(token)
		if a.allSkipped != nil && (r.Token == "" || len(a.config.URLs) == 0) {
			return a.allSkipped
		}
		if r.Token == "" && len(a.config.URLs) == 0 {
			return errUnconnected
		}
		return nil
	})
	if err != nil {
		return err
	}
	return a.submit(ctx, r, func() bool {
		open := a.state.pending()
		isSettled := open == nil || answerTypes[open.Type] == "authorized"
		return len(a.others) > 0 && isSettled && a.state.TokenHash == digest([]byte(r.Token))
	})
}

// Request asks for exactly these counts by tag, and gives back all others that no other process needs.
// A single license that is refused is no error: see Count and Status.Refused.
func (a *Agent) Request(ctx context.Context, licenses map[string]int64) error {
	return a.request(ctx, licenses, 0)
}

func (a *Agent) request(ctx context.Context, licenses counts, waitsUntil int64) error {
	if err := validateCounts(licenses); err != nil {
		return err
	}
	return a.perform(ctx, operation{
		waitsUntil: waitsUntil,
		locally: func() bool {
			a.waitFailure = nil
			return a.claimLocally(licenses)
		},
		asReader: func(cause error) error {
			own := a.notInherited(licenses)
			cannotCome := errors.Is(cause, errOtherHost) || waitsUntil != 0 && details(cause).Code != CodeLocked
			if !a.repeats(own) || cannotCome && !a.heldCounts().covers(own) {
				return cause
			}
			a.claim = claim{Kind: claimRequested, Licenses: own}
			return nil
		},
		work: func() error {
			next := claim{Kind: claimRequested, Licenses: a.notInherited(licenses), WaitsUntil: waitsUntil}
			return a.withClaim(next, func(total counts) error {
				a.renews = a.repeats(total)
				return a.carryOut(ctx, a.authorize(total, nil))
			})
		},
	})
}

// Borrow is Request for use without a network. With 0 days, it only gives licenses back.
// It also borrows what the other processes have requested, and fails if it would give back what they use.
func (a *Agent) Borrow(ctx context.Context, days int, licenses map[string]int64) error {
	r := locked(a, func() *request { return a.authorize(licenses, &days) })
	if err := r.validate(); err != nil {
		return err
	}
	return a.call(ctx, func() error {
		if err := a.checkReturn(r); err != nil {
			return err
		}
		return a.withClaim(claim{Kind: claimRequested, Licenses: r.Licenses}, func(total counts) error {
			return a.carryOut(ctx, a.authorize(total, &days))
		})
	})
}

// Deregister ends the registration and frees the licenses of all processes. Usage records stay.
func (a *Agent) Deregister(ctx context.Context) error {
	wasRegistered := false
	return a.submit(ctx, &request{Type: "deregister"}, func() bool {
		wasRegistered = wasRegistered || a.state.Instance != ""
		return wasRegistered && a.state.Instance == ""
	})
}

// RenewKey replaces the key of the product and its ID certificate.
func (a *Agent) RenewKey(ctx context.Context) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	return a.submit(ctx, &request{Type: "renew-id", NewKey: key}, func() bool { return key.Equal(a.state.Key) })
}

func (a *Agent) authorize(licenses map[string]int64, days *int) *request {
	r := &request{Type: "authorize", BorrowDays: days, wish: wish{map[string]int64{}, a.user(), a.label}}
	for tag, count := range licenses {
		if count != 0 {
			r.Licenses[tag] = count
		}
	}
	return r
}

func (r *request) validate() error {
	switch {
	case r.Type == "register" && !r.isRunOf && (r.Token == "" || len(r.Token) > maxToken):
		return fail(CodeInvalid, "the token is empty or too long; copy it again")
	case len(r.Licenses) > maxLicenses:
		return fail(CodeInvalid, "the request has too many licenses; ask for at most %d", maxLicenses)
	case r.BorrowDays != nil && *r.BorrowDays < 0:
		return fail(CodeInvalid, "the number of days is negative; use 0 or more")
	}
	return validateCounts(r.Licenses)
}

// validateCounts skips counts of 0, which are not sent.
func validateCounts(licenses map[string]int64) error {
	for tag, count := range licenses {
		if err := validateCount(tag, count); err != nil && count != 0 {
			return err
		}
	}
	return nil
}

func validateCount(tag string, count int64) error {
	if tag == "" || len(tag) > maxTag || strings.IndexFunc(tag, unicode.IsControl) >= 0 || count < 0 || count > maxCount {
		return fail(CodeInvalid, "%q=%d is out of range; use a printable tag of 1 to %d bytes and a number from 0 to 2^40", tag, count, maxTag)
	}
	return nil
}

// submit sends a request that is not for licenses, unless isDone finds that another process has its outcome.
func (a *Agent) submit(ctx context.Context, r *request, isDone func() bool) error {
	return a.perform(ctx, operation{locally: isDone, work: func() error {
		a.endWait(nil)
		return a.carryOut(ctx, r)
	}})
}

// repeats tells whether the product has requested these licenses already, as it does at each start.
func (a *Agent) repeats(licenses counts) bool {
	last := a.state.wish()
	return a.state.Instance != "" && last.User == a.user() && last.Label == a.label && licenses.equals(last.Licenses)
}

func (a *Agent) carryOut(ctx context.Context, r *request) error {
	a.forgetFutureTime()
	err := a.send(ctx, r)
	a.plan(a.tasks[0], err != nil && a.state.pending() != nil)
	if err == nil && !a.renews {
		err = a.failure
	}
	if isPermanent(err) {
		a.endWait(err)
	}
	return err
}

// wish is what the product has asked for last.
func (s *state) wish() wish {
	if s.Open != nil && s.Open.Type == "authorize" && !s.Open.Returns {
		return s.Open.wish
	}
	return s.Wanted
}

// blocker returns the open request that r must not overtake, or nil.
func (a *Agent) blocker(r *request) *request {
	open := a.state.pending()
	if a.goesWithRegistration(r) && (a.state.Open == nil || a.state.Open.Type == "authorize") {
		return nil
	}
	if open == nil || r.Type == "register" || answerTypes[open.Type] == "authorized" && r.Type != "renew-id" {
		return nil
	}
	return open
}

func (a *Agent) send(ctx context.Context, r *request) error {
	if open := a.blocker(r); open != nil {
		if r.Type == "authorize" && !r.Returns && r.BorrowDays == nil && r.validate() == nil {
			// If the open request fails again, a later round still asks for these counts.
			a.state.Wanted.Licenses, a.state.AskAgain = r.Licenses, a.state.Instance != ""
			if err := a.commit(); err != nil {
				return err
			}
		}
		same := open.Type == r.Type && len(open.NewKey) == len(r.NewKey)
		if err := a.finish(ctx); err != nil || same {
			return err
		}
	}
	r.Waits = r.Type == "authorize" && r.BorrowDays == nil && a.waitsUntil() != 0
	if err := a.begin(r); err != nil {
		return err
	}
	a.setQueue(r)
	return a.finish(ctx)
}

// begin stores r as the open request. Before that, the product loses what r gives back.
func (a *Agent) begin(r *request) error {
	s := &a.state
	if err := r.validate(); err != nil {
		return err
	}
	if r.Type == "register" {
		if s.Open != nil {
			// The server may have either key. The new one with a proof of the old one fits both cases.
			r.NewKey = s.Open.NewKey
		}
		if a.config.Ephemeral {
			a.jobToken = r.Token
		}
		a.restoreCA()
		s.Registering, s.Files = r, nil
		if err := a.commit(); err != nil {
			return err
		}
		a.seats = seats{}
		return nil
	}
	if s.Instance == "" && !a.goesWithRegistration(r) {
		return errUnregistered
	}
	if r.Type == "deregister" || r.Type == "authorize" && a.userChanged() {
		a.stopUsing(nil)
	} else if r.Type == "authorize" {
		a.stopUsing(r.Licenses)
	}
	if r.Type == "deregister" || r.Type == "authorize" {
		a.stopUsingLimited(r.Licenses)
	}
	if r.EndsBorrowing {
		// If the response is lost, the server counts a lease, and frees it when it is not renewed.
		a.stopUsing(a.validSeats())
	}
	if r.Returns {
		s.Wanted = s.wish()
	}
	r.UseUntilBefore = s.UseUntil
	if r.BorrowDays != nil && *r.BorrowDays > 0 {
		if end := a.now() + least(int64(*r.BorrowDays), never/day)*day; s.UseUntil == 0 || end < s.UseUntil {
			s.UseUntil = end
		}
	}
	a.open(r, s.Number+1)
	return a.commit()
}

func (a *Agent) open(r *request, number int64) {
	a.state.Open, a.state.Number, r.Release = r, number, a.sharedRelease()
	a.seats.key = nil
	a.state.dropFiles()
}

func (a *Agent) userChanged() bool {
	return a.state.Wanted.User != a.user() || a.state.Wanted.Label != a.label
}

// stopUsing lowers the seats and the borrowed licenses to the counts in keep.
func (a *Agent) stopUsing(keep map[string]int64) {
	for i, l := range a.state.Grant.Licenses {
		if l.LeaseSeconds != 0 || l.BorrowedUntil != 0 {
			a.state.Grant.Licenses[i].Count = least(l.Count, keep[l.Tag])
		}
	}
}

// stopUsingLimited does the same for licenses with a hard limit.
func (a *Agent) stopUsingLimited(keep map[string]int64) {
	for i, l := range a.state.Grant.Licenses {
		if p, ok := a.state.proofs[l.Tag]; ok && p.Policy.OverUse.limited {
			a.state.Grant.Licenses[i].Count = least(l.Count, keep[l.Tag])
		}
	}
}

// finish sends the open requests until each has an outcome.
func (a *Agent) finish(ctx context.Context) error {
	s := &a.state
	renumbered, restored := 0, false
	for r := s.pending(); r != nil; r = s.pending() {
		ans, err := a.exchange(ctx, r, s.Key)
		withNewKey := details(err).Code == "wrong-key" && r.Type == "renew-id" && r.NewKey != nil
		if withNewKey {
			ans, err = a.exchange(ctx, r, r.NewKey)
		}
		switch e := details(err); {
		case err == nil:
			restored = restored || r.comesBack()
			a.accept(r, ans)
			a.acceptCarried(ans)
		case r.Type == "register" && (e.Signed || e.Code == "token-unknown" && r.Token != ""):
			return a.refuse(r, err)
		case r.Type == "register" && a.registersAsRunOf() && e.status != 0:
			// A server that does not know the product cannot tell the account whose key would sign the refusal.
			return a.refuse(r, err)
		case e.Code == "wrong-key":
			s.TokenHash = ""
			a.save()
			return fail(e.Code, "%w; register the product again", err)
		case !e.Signed:
			return err
		case (e.Code == "stale-request" || e.Code == "request-mismatch") && renumbered < 3:
			renumbered++
			a.open(r, most(s.Number, e.number)+1)
			a.save()
		case e.Code == "instance-unknown" && r.Type != "deregister" && !restored:
			s.Registering = &request{Type: "register"}
			a.save()
		case withNewKey && e.Code != "instance-unknown":
			return err // It stays open, because the server may have the new key.
		default:
			return a.refuse(r, err)
		}
	}
	return nil
}

// refuse closes r. It returns what the product is told.
func (a *Agent) refuse(r *request, refusal error) error {
	s := &a.state
	switch e := details(refusal); {
	case r.Token != "" && s.Instance == "":
		s.Registering, s.Open = nil, nil
	case r.Token != "":
		s.Registering = nil
	case r.Type == "register" || e.Code == "instance-unknown":
		a.unregister()
		if r.Type == "deregister" {
			refusal = nil
		}
	default:
		s.Open, s.Number, s.UseUntil = nil, most(s.Number, e.number), r.UseUntilBefore
		// Counts that can never be granted would spoil the requests of all processes.
		a.claim.Licenses = a.claim.Licenses.intersection(a.wanted())
	}
	a.queue = queue{}
	s.dropFiles()
	a.save()
	return refusal
}

func (a *Agent) unregister() {
	a.state.registration, a.state.Registering, a.seats = registration{}, nil, seats{}
	a.claim = claim{WaitsUntil: a.claim.WaitsUntil}
}

// accept closes r with its expected answer.
func (a *Agent) accept(r *request, ans *answer) {
	s := &a.state
	switch ans.Type {
	case "registered":
		a.registered(r, ans)
	case "deregistered":
		a.unregister()
	case "id-renewed":
		s.Open, s.Key, s.Certificate, s.RenewIDAt = nil, s.keyAfter(r), ans.Certificate, ans.renewIDAt
	case "authorized":
		s.Open, s.UseUntil = nil, 0
		s.Grant, s.Owner, s.Compliance = ans.grant, ans.owner, ans.compliance()
		s.Signed, s.proofs, s.Told = &signedAnswer{Body: ans.body, Chain: ans.from.Chain}, ans.proofs, r.Release
		s.seatKey = ans.seatKey
		s.ContactAt = a.contactAfter(ans)
		if s.Returned = r.Returns; r.Returns {
			s.AskAgain = false
		} else if r.Type == "authorize" {
			s.Wanted, s.AskAgain = r.wish, false
		} else {
			s.AskAgain = !s.hasWanted() // After a restore, the server can have other counts.
		}
		a.placed(ans)
		if s.learnRunTags(r.Licenses, ans.ByRun); a.mustBecomeRun() {
			a.endWait(nil) // It will queue again as a run, for all of its licenses together.
		}
		if ans.Link != "" {
			s.Link = ans.Link
		}
	}
	s.dropFiles()
	a.save()
	if ans.Type == "authorized" && !ans.byFile {
		a.seats = seats{key: ans.seatKey}
		a.startLeases(ans.sent)
	}
}

func (s *state) hasWanted() bool {
	for _, l := range s.Grant.Licenses {
		if l.Count != s.Wanted.Licenses[l.Tag] {
			return false
		}
	}
	return len(s.Grant.Licenses) == len(s.Wanted.Licenses)
}

func (a *Agent) registered(r *request, ans *answer) {
	s, open := &a.state, a.state.Open
	switch {
	case r.comesBack():
		// The server was restored. The product keeps its licenses while it asks again.
		if open.Type == "renew-authorization" {
			open = &request{Type: "authorize", wish: s.Wanted}
		}
		if s.Signed != nil {
			s.Signed.CameBackAs = ans.Instance
		}
		s.Link = ""
		a.open(open, ans.Number+1)
	case a.goesWithRegistration(open):
		// The request stays open, also if the server has executed it: its response is not verified yet.
		if !ans.Repeated || ans.Instance != s.Instance {
			s.registration = registration{Wanted: s.Wanted}
		}
		a.open(open, most(s.Number, ans.Number)+1)
	case ans.Repeated && ans.Instance == s.Instance:
		s.Number = most(s.Number, ans.Number)
		if open != nil && open.Type != "authorize" {
			s.Open = nil
		}
	default:
		s.registration = registration{Number: ans.Number, Wanted: s.wish()}
	}
	if r.Token != "" {
		s.TokenHash = digest([]byte(r.Token))
	}
	s.Registering, s.AskAgain = nil, len(s.Wanted.Licenses) > 0
	s.Instance, s.Owner, s.Told = ans.Instance, ans.owner, a.sharedRelease()
	s.Key, s.Certificate, s.RenewIDAt = s.keyAfter(r), ans.Certificate, ans.renewIDAt
}
