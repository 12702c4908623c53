package licraft

// Where a checkout keeps its state. Only the server knows whether its licenses are counted by run, so it starts at the
// likely place, and moves if it was wrong. ../processes.md has the rules.

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
)

// A vendor can change the counting while a checkout moves, but not for ever.
const maxMoves = 4

type placeKind int

const (
	placeShared   placeKind = iota // In the product's directory, with its other processes.
	placeRun                       // In memory, as a job.
	placeBorrower                  // Alone in a directory with borrowed licenses.
)

// place is where a checkout has its state.
type place struct {
	kind placeKind
	path string   // Of a borrower.
	lock *os.File // Of a borrower, unless its directory cannot be written.
}

// placement is the place of a checkout without a token for jobs, and what it needs to open another one.
// Agent.mu guards it.
type placement struct {
	config   Config // Its Folder is the product's directory, or empty without a home directory.
	licenses counts
	hasToken bool

	place               place
	moves               int  // Since the checkout last had a result.
	isBorrowedElsewhere bool // Another run is using what this one could have had offline.

	first *os.File // Locked until the first result, by the checkout that asks the server for all that start at once.
}

// peeked is what a state says about the licenses of a checkout. It is not verified, because it only decides where to ask.
type peeked struct {
	state          *state // Nil unless it is registered.
	countsRuns     bool   // One of the licenses was counted by run when the product last asked.
	isDue          bool   // The product itself must contact the server, so that its registration stays valid.
	hasBorrowedAll bool
	hasBorrowed    bool // It has borrowed anything, or may have.
	hasLicenses    bool // It has any license that its processes could share.

	borrowed []Availability
}

func (p *placement) peek(path string) peeked { return p.config.peek(path, p.licenses) }

// peek takes a state that cannot be read, or that is another vendor's, for none. Opening it reports why.
func (c *Config) peek(path string, licenses counts) peeked {
	s := (&Config{Folder: path}).storedState()
	if s.Instance == "" || s.Version != stateVersion || len(s.Key) != ed25519.PrivateKeySize {
		return peeked{}
	}
	roots, err := c.roots()
	if _, isOwn := roots[sha256.Sum256(s.Root)]; err != nil || len(roots) > 0 && !isOwn {
		return peeked{}
	}
	wall, _, err := c.Clock()
	if err != nil {
		return peeked{}
	}
	now := most(most(wall.UnixMilli(), s.Wall)+s.Offset, s.Newest)
	borrowed := counts{}
	var listed []Availability
	for _, l := range s.Grant.Licenses {
		if l.BorrowedUntil > now {
			borrowed[l.Tag] = l.Count
			if l.Count > 0 {
				listed = append(listed, Availability{Tag: l.Tag, Name: l.Name, Owned: l.Count, Free: l.Count})
			}
		}
	}
	return peeked{
		state:          &s,
		countsRuns:     containsAny(s.RunTags, licenses.sortedTags()),
		isDue:          s.Grant.NextContact <= now,
		hasBorrowedAll: borrowed.covers(licenses),
		hasBorrowed:    len(borrowed) > 0 || s.isBorrowing(),
		hasLicenses:    len(s.Grant.Licenses) > 0,
		borrowed:       listed,
	}
}

// open chooses the first place, and opens the state there.
func (p *placement) open() (*Agent, error) {
	p.place = p.likelyPlace()
	a, err := p.openAt(p.place)
	if p.place.kind == placeShared && p.isUseless(a, err) && p.canRun() {
		if err == nil {
			a.leave()
		}
		p.place = place{kind: placeRun}
		a, err = p.openAt(p.place)
	}
	if err != nil {
		p.unlock(&p.place)
		p.unlockFirst()
		return nil, err
	}
	a.placement = p
	return a, nil
}

func (p *placement) likelyPlace() place {
	if borrower, found := p.freeBorrower(); found {
		return borrower
	}
	// A product that passes its connection string may not have it at its next start, so its directory must register.
	isRun := p.hasToken && p.config.Connection == ""
	product := p.peek(p.config.Folder)
	if product.state != nil {
		isRun = product.countsRuns && (!product.isDue || product.hasBorrowedAll)
	}
	// Runs that start at once must not all queue in the directory, only to learn that they are runs.
	canRun := p.hasToken || product.state != nil
	if isRun || canRun && !product.hasLicenses && !p.becomesFirst() {
		return place{kind: placeRun}
	}
	return place{kind: placeShared}
}

// becomesFirst is false if another checkout has been faster. Opening the state reports a directory that cannot be written.
func (p *placement) becomesFirst() bool {
	directory := p.config.Folder
	if directory == "" || makeDirectory(directory) != nil {
		return true
	}
	lock, err := lockFile(filepath.Join(directory, runLock), exclusiveLock)
	p.first = lock
	return !errors.Is(err, errLocked)
}

// unlockFirst lets later checkouts start in the directory again.
func (p *placement) unlockFirst() {
	p.unlockRun(p.config.Folder, p.first)
	p.first = nil
}

func (a *Agent) unlockFirst() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.placement != nil {
		a.placement.unlockFirst()
	}
}

func (p *placement) canRun() bool { return p.hasToken || p.peek(p.config.Folder).state != nil }

// isUseless tells whether the product's directory can give the checkout nothing, although a run might get its licenses.
func (p *placement) isUseless(a *Agent, err error) bool {
	if err != nil {
		return details(err).Code == CodeStorage || p.config.Folder == ""
	}
	status := a.serverStatus()
	return status.ReadsOnly && !status.counts().covers(p.licenses)
}

func (p *placement) openAt(at place) (*Agent, error) {
	config := p.config
	purpose := role{isCheckout: true, runLicenses: p.licenses}
	switch at.kind {
	case placeRun:
		config.Ephemeral = true
		purpose.isRun = true
		purpose.parent = p.peek(config.Folder).state
	case placeBorrower:
		purpose.isAlone = true
		if at.path != config.Folder {
			config.Folder = at.path
			config.SN = "" // It is the product's. A run counts as its machine, also after it has borrowed.
		}
	}
	return newAgent(config, purpose)
}

// nextPlace is where the result of a registration or request sends the checkout, or nil.
func (a *Agent) nextPlace(result error) *place {
	p, e := a.placement, details(result)
	if p == nil {
		return nil
	}
	isTurnedAway := a.state.Instance == "" && (e.Signed || e.status != 0)
	switch {
	case p.moves >= maxMoves:
	case p.place.kind == placeRun && isTurnedAway:
		return &place{kind: placeShared}
	case p.place.kind == placeShared && result == nil && a.mustBecomeRun():
		return &place{kind: placeRun}
	}
	p.moves = 0
	return nil
}

// relocate moves if the result of a registration or request calls for that. Otherwise it returns that result, or why
// the checkout cannot move.
func (s *Seat) relocate(ctx context.Context, result error) (hasMoved bool, err error) {
	a := s.agent
	defer a.unlockFirst()
	to := locked(a, func() *place { return a.nextPlace(result) })
	if to == nil {
		return false, result
	}
	if to.kind == placeRun {
		// Nobody else may renew the ID certificate of a product that only has runs. The next run tries again.
		if err := a.Maintain(ctx); err != nil {
			s.tell(err.Error())
		}
		if err := s.giveBack(ctx); err != nil {
			return false, err
		}
	}
	err = a.exclusively(ctx, func() error {
		next, err := a.placement.openAt(*to)
		if err == nil {
			a.moveTo(*to, next)
			a.placement.moves++
		}
		return err
	})
	// A better directory would not cure a token that has expired, for example.
	if err != nil && strings.HasPrefix(details(result).Code, "token-") {
		return false, result
	}
	return err == nil, err
}

// moveTo takes the state of an agent that was just opened. The product may have kept this Agent, so it must stay.
func (a *Agent) moveTo(to place, next *Agent) {
	a.leave()
	// The connection serves the next request, unless the new place would not have trusted it.
	if !reflect.DeepEqual(a.trustedCAs(), next.trustedCAs()) {
		a.closeKept()
	}
	// The other settings are the same at each place, and are read without the lock.
	a.config.Folder = next.config.Folder
	a.config.Ephemeral = next.config.Ephemeral
	a.config.SN = next.config.SN
	a.config.URLs = next.config.URLs
	a.config.CA = next.config.CA
	a.core = next.core
	a.tasks = a.newTasks()
	a.describe()
	a.placement.place = to
}

// isTransient tells whether the registration exists only for this checkout, which must end it.
func (a *Agent) isTransient() bool {
	p := a.placement
	if p != nil && p.place.kind == placeBorrower && p.place.path != p.config.Folder {
		return len(a.borrowed()) == 0 && !a.state.isBorrowing()
	}
	return a.config.Ephemeral
}
