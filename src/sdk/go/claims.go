package licraft

// Combines the claims of the processes that share a directory into the one request of their product.
// ../processes.md has the rules.

import (
	"sort"
	"strings"
)

// requestLessEvery limits how often a process replaces a larger count that was denied.
const requestLessEvery = 30 * second

type claimKind string

const (
	// The process has made no request, and may use all that the product has.
	claimImplicit  claimKind = ""
	claimRequested claimKind = "requested"
	claimReturned  claimKind = "returned" // It has returned its seats, because it stops.
)

// claim is what one process needs.
type claim struct {
	Kind       claimKind
	Licenses   counts // Of an implicit claim: what the product wanted at the start of the process.
	WaitsUntil int64  // The uptime until which the process waits for what it lacks, or 0.
	IdleSince  int64  // An uptime, or 0. For this process, see ownClaim.

	Release *release `json:",omitempty"` // Nil from an older agent. For this process, see ownClaim.

	reclaimed counts // The seats that were taken out of Licenses because they were idle.
}

// allClaims has that of this process, and then the others by slot.
func (a *Agent) allClaims() []claim {
	var slots []int
	for number := range a.others {
		slots = append(slots, number)
	}
	sort.Ints(slots)
	all := []claim{a.ownClaim()}
	for _, number := range slots {
		all = append(all, a.others[number].Claim)
	}
	return all
}

func (a *Agent) wanted() counts { return a.state.wish().Licenses }

// heldCounts is the last response without what has ended. Unlike Count, it is the same in each process.
func (a *Agent) heldCounts() counts {
	return a.heldIf(func(granted) bool { return true })
}

func (a *Agent) borrowed() counts {
	return a.heldIf(func(l granted) bool { return l.BorrowedUntil != 0 })
}

func (a *Agent) heldIf(keeps func(granted) bool) counts {
	held := counts{}
	for _, l := range a.state.Grant.Licenses {
		if count, _ := a.held(l); count > 0 && keeps(l) {
			held[l.Tag] = count
		}
	}
	return held
}

// totalWith is what the product must request if this process claims own.
func (a *Agent) totalWith(own counts) counts {
	isForeign := func(tag string) bool {
		return !own.has(tag) && (a.claim.Kind == claimImplicit || !a.claim.Licenses.has(tag))
	}
	missing := own.missing(a.heldCounts())
	total := own
	for _, other := range a.others {
		share := other.Claim.Licenses
		if other.Claim.Kind == claimImplicit {
			share = a.wanted().filter(isForeign)
		} else if other.Claim.WaitsUntil <= a.uptime {
			// A larger count that was denied must not get this one denied, too.
			share = share.filter(func(tag string) bool { return !missing.has(tag) })
		}
		total = total.union(share)
	}
	return total
}

// checkReturn fails if r borrows for 0 days, but the product would keep a borrowed license for other processes.
func (a *Agent) checkReturn(r *request) error {
	if r.BorrowDays == nil || *r.BorrowDays != 0 {
		return nil
	}
	if stays := a.totalWith(r.Licenses).intersection(a.borrowed()).missing(r.Licenses); len(stays) > 0 {
		const why = "another process of the product is using it; return it there, or close that process first"
		return fail(CodeInvalid, "%s stays borrowed: %s", stays.sortedTags()[0], why)
	}
	return nil
}

// totalAfterReturn is what the product needs if this process stops, and keeps only kept.
func (a *Agent) totalAfterReturn(kept counts) counts {
	total := a.totalWith(kept).union(a.borrowed())
	for _, other := range a.others {
		if other.Claim.Kind == claimImplicit {
			atStart := other.Claim.Licenses
			total = total.union(a.wanted().filter(func(tag string) bool { return len(atStart) == 0 || atStart.has(tag) }))
		}
	}
	return total
}

func (a *Agent) othersGoOn() bool {
	for _, other := range a.others {
		if other.Claim.Kind != claimReturned {
			return true
		}
	}
	return false
}

// claimLocally completes a request if other processes or the job have all that it needs.
func (a *Agent) claimLocally(licenses counts) bool {
	own := a.notInherited(licenses)
	isRegistered := a.state.Instance != ""
	isProvided := !own.equals(licenses) || isRegistered && len(a.others) > 0
	isUnchanged := !isRegistered || a.totalWith(own).equals(a.wanted()) && !a.state.Returned
	if !isProvided || !isUnchanged || !a.heldCounts().covers(own) {
		return false
	}
	a.claim = claim{Kind: claimRequested, Licenses: own}
	return true
}

// withClaim replaces the claim of this process, and calls send with the total. If the product does not want that
// total afterwards, the request was refused or not stored, and the previous claim stays.
func (a *Agent) withClaim(next claim, send func(total counts) error) error {
	previous := a.claim
	total := a.totalWith(next.Licenses)
	a.claim = next
	err := send(total)
	if isPermanent(err) && !a.wanted().equals(total) {
		a.claim = claim{Kind: previous.Kind, Licenses: previous.Licenses}
	}
	return err
}

// correction is the request that is due because a process has ended, or because the last request left this one out.
func (a *Agent) correction() (total counts, isDue bool) {
	open := a.state.pending()
	mayOvertake := open == nil || answerTypes[open.Type] == "authorized" && open.BorrowDays == nil
	mayRequest := a.state.Instance != "" && mayOvertake && a.claim.Kind == claimRequested
	rejoins := a.isWaiting() && !a.queue.Waits
	if !mayRequest || !a.claimsMayDiffer && !rejoins {
		return nil, false
	}
	if a.isDeniedForAnother() {
		return a.totalWith(a.claim.Licenses).union(a.borrowed()), true
	}
	claimed := a.borrowed()
	for _, one := range a.allClaims() {
		if one.Kind == claimImplicit {
			one.Licenses = a.wanted()
		}
		claimed = claimed.union(one.Licenses)
	}
	total = a.wanted().intersection(claimed)
	if !a.queue.Waits || a.isWaiting() {
		total = total.union(a.claim.Licenses)
	}
	return total, rejoins || !total.equals(a.wanted())
}

// isDeniedForAnother tells whether this process lacks free licenses because another one claims more of them.
// That happens after a lease has ended, when the product requests its total again.
func (a *Agent) isDeniedForAnother() bool {
	missing := a.claim.Licenses.missing(a.heldCounts())
	for _, denial := range a.state.Grant.Refused {
		own := missing[denial.Tag]
		if 0 < own && own < denial.Count && own <= denial.Free {
			return !a.queue.Waits && a.uptime >= a.requestLessAt
		}
	}
	return false
}

// waitsUntil is the uptime until which some process waits, or 0.
func (a *Agent) waitsUntil() int64 {
	held := a.heldCounts()
	until := a.claim.WaitsUntil
	for _, other := range a.others {
		if other.Claim.WaitsUntil > a.uptime && !held.covers(other.Claim.Licenses) {
			until = most(until, other.Claim.WaitsUntil)
		}
	}
	return until
}

// waitsSeparately tells whether the request is that of several processes, unless they wait for the same licenses,
// which must come together.
func (a *Agent) waitsSeparately() bool {
	held := a.heldCounts()
	different := map[string]bool{}
	isOneLicense := len(a.allClaims()) > 1
	for _, one := range a.allClaims() {
		if missing := one.Licenses.missing(held); one.Kind != claimImplicit && len(missing) > 0 {
			different[strings.Join(missing.sortedTags(), "\n")] = true
			isOneLicense = isOneLicense && len(missing) == 1
		}
	}
	return a.queue.Waits && (len(different) > 1 || isOneLicense)
}
