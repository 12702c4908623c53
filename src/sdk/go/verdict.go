package licraft

import (
	"math"
	"math/big"
	"regexp"
	"strings"
)

const (
	forever          int64 = math.MaxInt64 / 2 // The end of what has none. A grace can be added to it.
	defaultGraceDays       = 90

	// With the value "required", a product without a release date fails the maintenance check.
	releaseDateAttribute = "licraft.release-date"
)

// verdict is what the dates and the vendor's proof leave of a granted license.
type verdict struct {
	count                              int64
	stopped                            Reason
	beyondPurchase                     bool
	attributes                         map[string]string
	paidUntil, validUntil, enforceFrom int64
	graceEnds                          int64 // Forever, unless a grace period runs after which the count is 0.
}

func (a *Agent) judge(l granted, agentTime int64) verdict {
	return a.judgeBy(a.state.proofs[l.Tag], l, agentTime)
}

func (a *Agent) judgeBy(p *proof, l granted, agentTime int64) verdict {
	now := agentTime
	if a.config.RequireProof {
		now = most(now, a.state.Wall) // The server tells the agent's time, and could hold it back.
	}
	if p != nil {
		now = most(now, p.Issued)
	}
	v := verdict{
		count: l.Count, attributes: l.Attributes,
		paidUntil: orForever(l.PaidUntil), validUntil: orForever(l.ValidUntil), enforceFrom: forever, graceEnds: forever,
	}
	needsProof := len(a.root) > 0
	// An expired proof still sets the limits, or a changed server could lift them by sending an old one.
	outlivesExpiry := needsProof && !a.config.RequireProof
	switch {
	case p != nil && (now < p.Expires || outlivesExpiry):
		v.limit(p, now, a.enforces)
		if v.enforceFrom <= now {
			v.enforceFrom = least(v.enforceFrom, agentTime) // The product compares it with Status.Now.
		}
		if !p.Policy.allows(a.release()) {
			v.stopped = ReasonVersionNotAllowed
		}
	case needsProof:
		v.stopped = ReasonNotProven
	}
	// Overage is not paid for either, but ends with a term that still runs.
	followsTerm := p == nil || v.validUntil-v.paidUntil <= p.Policy.grace() && !p.isStopOfRunningTerm(v.validUntil, now)
	if v.paidUntil <= now && followsTerm {
		v.graceEnds = v.validUntil
	}
	if a.config.RequireProof && p != nil {
		v.validUntil = least(v.validUntil, p.Expires)
	}
	if v.stopped == "" && now >= v.validUntil {
		v.stopped = ReasonExpired
	}
	if v.stopped != "" {
		v.count, v.attributes, v.graceEnds = 0, nil, forever
	}
	return v
}

func (p *policy) grace() int64 {
	if p.GraceDays == nil {
		return defaultGraceDays * day
	}
	return times(*p.GraceDays, day)
}

// limit cuts the verdict down to what was sold. With enforces, the license ends under every policy.
func (v *verdict) limit(p *proof, now int64, enforces bool) {
	paid := p.Terms.paidUntil(now)
	peak := p.usableTerms(now).peak(0, now)
	if p.Policy.OverUse.limited {
		v.count = least(v.count, peak+times(peak, p.Policy.OverUse.percent)/100)
	}
	if enforces || p.Policy.OverUse.limited || p.Policy.GraceDays != nil {
		v.validUntil = least(v.validUntil, p.stopAfter(paid))
		if peak == 0 {
			v.stopped = ReasonExpired
		}
	} else if p.Terms.peak(now, forever) == 0 {
		v.enforceFrom = p.stopAfter(paid)
	}
	v.attributes, v.paidUntil, v.beyondPurchase = p.Policy.Attributes, least(v.paidUntil, paid), v.count > p.Terms.at(now)
}

// anyStopped tells if the dates or the proof leave nothing of a granted license.
func (a *Agent) anyStopped() bool {
	for _, l := range a.state.Grant.Licenses {
		if a.judge(l, a.now()).stopped != "" {
			return true
		}
	}
	return false
}

// nextEnd is the first time after this one at which a license ends, or forever.
func (a *Agent) nextEnd(after int64) int64 {
	next, now := forever, a.now()
	for _, l := range a.state.Grant.Licenses {
		if end := a.judge(l, now).validUntil; end > after {
			next = least(next, end)
		}
	}
	return next
}

// times multiplies without an overflow.
func times(a, b int64) int64 {
	if b > 0 && a > forever/b {
		return forever
	}
	return a * b
}

func orForever(end *int64) int64 {
	if end == nil {
		return forever
	}
	return least(*end, forever)
}

type term struct {
	Quantity, Start int64
	End             *int64 // Exclusive.
	GraceUntil      *int64 `json:"grace_until"` // Shortens the grace period. It equals End if the end is final.
	Trial           bool
}

func (t term) isEmpty() bool { return t.Quantity == 0 || orForever(t.End) <= t.Start }

// stop is the end of the grace period of a term.
func (p *proof) stop(t term) int64 {
	end := orForever(t.End)
	return least(end+p.Policy.grace(), most(end, orForever(t.GraceUntil)))
}

// stopAfter is the latest stop of the terms that have ended by the end of a paid period.
func (p *proof) stopAfter(end int64) int64 {
	latest := end
	for _, t := range p.Terms {
		if !t.isEmpty() && orForever(t.End) <= end {
			latest = most(latest, p.stop(t))
		}
	}
	return latest
}

func (p *proof) isStopOfRunningTerm(stop, now int64) bool {
	for _, t := range p.Terms {
		if !t.isEmpty() && now < orForever(t.End) && p.stop(t) == stop {
			return true
		}
	}
	return false
}

// trialEnd is the end of the purchase around now, or else of the last one, if only trials give it. Otherwise it is forever.
func (p *proof) trialEnd(now int64) int64 {
	end := p.Terms.paidUntil(now)
	from := least(now, end-1)
	for _, t := range p.Terms {
		if !t.isEmpty() && t.Start < end && from < orForever(t.End) && !t.Trial {
			return forever
		}
	}
	return end
}

// usableTerms are those whose grace period is not over.
func (p *proof) usableTerms(now int64) (usable terms) {
	for _, t := range p.Terms {
		if now < p.stop(t) {
			usable = append(usable, t)
		}
	}
	return usable
}

type terms []term

// at is the quantity that is purchased at a time.
func (all terms) at(time int64) (sum int64) {
	for _, t := range all {
		if t.Start <= time && time < orForever(t.End) {
			sum = least(forever, sum+least(forever, t.Quantity))
		}
	}
	return sum
}

// peak is the highest quantity between two times, both included.
func (all terms) peak(from, to int64) int64 {
	peak := all.at(from)
	for _, t := range all {
		if from < t.Start && t.Start <= to {
			peak = most(peak, all.at(t.Start))
		}
	}
	return peak
}

// paidUntil is the end of the unbroken purchase around now, or else of the last one. It is forever if there is no such end.
func (all terms) paidUntil(now int64) int64 {
	last, next := int64(-1), forever
	for _, t := range all {
		switch end := orForever(t.End); {
		case t.isEmpty() || all.at(end) > 0:
		case end <= now:
			last = most(last, end)
		default:
			next = least(next, end)
		}
	}
	if all.at(now) > 0 {
		return next
	} else if last < 0 {
		return forever
	}
	return last
}

func (p *policy) allows(r release) bool {
	lacksDate := r.Date == "" && p.Attributes[releaseDateAttribute] == "required"
	if p.MaintenanceUntil != "" && (lacksDate || r.Date > p.MaintenanceUntil) {
		return false
	}
	if p.Versions == nil {
		return true
	}
	v := parseVersion(r.Version)
	return len(v) > 0 && !v.before(p.Versions.From) && (len(p.Versions.Below) == 0 || v.before(p.Versions.Below))
}

type version []uint64

var versionNumbers = regexp.MustCompile(`\d+(\.\d+)*`)

// parseVersion reads "v4.2.1-rc1" as 4, 2, 1.
func parseVersion(text string) (v version) {
	for _, digits := range strings.Split(versionNumbers.FindString(text), ".") {
		if n, ok := new(big.Int).SetString(digits, 10); ok && n.IsUint64() {
			v = append(v, n.Uint64())
		} else if ok {
			v = append(v, math.MaxUint64)
		}
	}
	return v
}

// before compares as if both had zeros at their end.
func (v version) before(other version) bool {
	padded := make(version, len(other))
	copy(padded, v)
	for i, n := range other {
		if padded[i] != n {
			return padded[i] < n
		}
	}
	return false
}
