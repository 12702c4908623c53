package licraft

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

const stateVersion = 1

// state is the content of the state file. Times are milliseconds since the Unix epoch.
type state struct {
	Version int
	UDI     Device
	Key     ed25519.PrivateKey
	trust
	Wall   int64 // The last reading of the product's clock.
	Offset int64
	registration
	Registering *request // An open registration. If it is refused, the old one goes on.
	Files       []exported
	Usage       usage
	Release     release           // That of the process that has started first.
	Connection  *connection       `json:",omitempty"` // The server that was last used.
	LearnedCA   *learnedCA        `json:",omitempty"` // Nil while the setting itself is trusted.
	Addresses   *learnedAddresses `json:",omitempty"`
	Login       string            `json:",omitempty"` // The user of the processes that have none configured.
	// No process has had a host name to send, so the server has none to forget. Older agents have not recorded this.
	NeverHadHost bool `json:",omitempty"`
	// The serial number is a setting. Older agents have not recorded this.
	HasOwnSN bool `json:",omitempty"`
	// The licenses that were counted by run when the product last requested them.
	RunTags []string `json:",omitempty"`
}

// registration is all that ends with the instance.
type registration struct {
	Instance    string
	TokenHash   string // Empty if a registration with the same token could change something.
	Owner       owner
	Certificate []byte
	RenewIDAt   int64
	Number      int64
	Link        string
	Open        *request // A numbered request without an outcome.
	Wanted      wish     // The last wish that was answered.
	AskAgain    bool     // The server may have other counts than Wanted.
	Returned    bool     // The seats were given back. The next start takes them again.
	Grant       grant
	Compliance  State
	ContactAt   int64
	UseUntil    int64         // Ends the normal licenses while a request to borrow has no answer.
	Told        release       // The one that the server knows.
	Signed      *signedAnswer // Nil if an older agent has stored Grant.

	proofs  map[string]*proof // Those of Signed, verified.
	seatKey []byte            // That of Signed. It is valid only while the file with the leases names it.
}

type wish struct {
	Licenses    map[string]int64
	User, Label string
}

// request has what is needed to repeat a request.
type request struct {
	Type string
	wish
	Release        release // At the first attempt. A repeat gets the first outcome, also after an update.
	Token          string
	BorrowDays     *int
	NewKey         ed25519.PrivateKey
	Records        []record
	ByFile         bool
	Waits          bool  `json:",omitempty"` // Also in repeats after the limit, which would otherwise cause overage.
	Returns        bool  // It gives the seats back, but the product still wants them.
	EndsBorrowing  bool  `json:",omitempty"` // The borrowed licenses become ordinary ones.
	UseUntilBefore int64 // Holds again if the request is refused.

	carried    *request // Of one attempt of a job's registration: the request for licenses that it carries.
	hasCarried bool     // Of an open registration: some attempt has carried one.
	isRunOf    bool     // The first registration of a run, with the key of its product instead of a token.
}

// comesBack tells whether r registers a product that the server has forgotten.
func (r *request) comesBack() bool { return r.Type == "register" && r.Token == "" && !r.isRunOf }

// pending returns the request that must be answered next, or nil.
func (s *state) pending() *request {
	if s.Registering != nil {
		return s.Registering
	}
	return s.Open
}

// keyAfter returns the key that counts when r has been carried out.
func (s *state) keyAfter(r *request) ed25519.PrivateKey {
	if r.NewKey != nil {
		return r.NewKey
	}
	return s.Key
}

const stateFile = "state.json"

func (a *Agent) statePath() string { return a.path(stateFile) }

// openState makes a new state. A stored one replaces it.
func (a *Agent) openState() (err error) {
	a.state = state{Version: stateVersion, UDI: Device{PID: a.config.PID, SN: a.config.SN}, NeverHadHost: true}
	if a.config.SN == "" {
		if a.state.UDI.SN, err = defaultSN(); err != nil {
			return err
		}
	}
	if a.parent != nil {
		a.takeFromParent()
	}
	if a.state.Key, err = newKey(); err != nil {
		return err
	}
	if err := a.remember(); err != nil || a.config.Ephemeral {
		return err
	}
	return a.openDirectory()
}

// load takes the state file, if it has changed.
func (a *Agent) load() error {
	s, path, own := &state{}, a.statePath(), a.tick()
	data, err := readFile(path)
	isNew := a.seen.state == nil && errors.Is(err, os.ErrNotExist)
	isUnchanged := a.seen.state != nil && bytes.Equal(data, a.seen.state) && !a.seen.isStale
	if isNew || isUnchanged {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(data, s)
	}
	udi := Device{PID: a.config.PID, SN: a.config.SN}
	if udi.SN == "" {
		udi.SN = s.UDI.SN
	}
	switch {
	case s.Version > stateVersion:
		return fail(CodeStorage, "cannot read %s: a newer agent has written it; update the product", path)
	case errors.As(err, new(*os.PathError)):
		return fail(CodeStorage, "cannot read %s: %w; check its permissions", path, err)
	case err != nil:
		return fail(CodeStorage, "cannot read %s: it is damaged (%w); restore it from a backup", path, err)
	case s.Version != stateVersion || len(s.Key) != ed25519.PrivateKeySize:
		return fail(CodeStorage, "cannot read %s: it is damaged (it has no version or no key); restore it from a backup", path)
	case s.UDI != udi && len(s.Usage.Records) > 0:
		return fail(CodeInvalid, "PID and SN cannot change: %s:%s still has usage records; report them with that identity first", s.UDI.PID, s.UDI.SN)
	}
	s.UDI, a.storedTime = udi, s.Wall+s.Offset
	// Only a new answer sets the time back.
	if a.seen.state != nil && s.Newest == a.state.Newest && a.storedTime < own {
		s.Wall, s.Offset = a.state.Wall, a.state.Offset
	}
	a.state, a.seen.state = *s, data
	a.isUnsaved = false
	a.tick()
	a.recheck()
	return a.remember()
}

// remember notes the state to which store goes back.
func (a *Agent) remember() error {
	data, err := json.Marshal(&a.state)
	if err != nil {
		return cannotStore(err)
	}
	a.stored, a.proven = data, a.state.proofs
	return nil
}

func cannotStore(err error) error {
	return fail(CodeStorage, "cannot store the state: %w; check the free space and the permissions", err)
}

// save writes the state. If that fails, the agent goes on from memory: to the server, a product that starts again
// without these changes looks like a restored backup.
func (a *Agent) save() {
	if a.keepTurn() != nil {
		return // The call starts again: see wasInterrupted.
	}
	a.storedTime = a.tick()
	a.storeAt = a.uptime + 25*minute
	a.state.Release = a.sharedRelease()
	a.state.HasOwnSN = a.hasOwnSN()
	if a.config.HostName != "" {
		a.state.NeverHadHost = false
	}
	if len(a.config.URLs) > 0 {
		a.state.Connection = &connection{URLs: a.givenURLs, CA: a.config.CA, Offered: a.offeredURLs}
	}
	if a.failure = a.remember(); a.failure != nil || a.config.Ephemeral {
		return
	}
	slotNumber := 0
	if a.slot != nil {
		slotNumber = a.slot.number
	}
	err := writeFile(a.statePath(), slotNumber, a.stored, a.keepTurn)
	if a.isUnsaved = err != nil; err == nil {
		a.seen.state = a.stored
		a.seen.hasForeignRoot = false
	} else if a.keepTurn() == nil {
		a.failure = cannotStore(err)
	}
}

// store writes a change that the product has asked for. If that fails, it takes the change back.
func (a *Agent) store() error {
	stored, proven := a.stored, a.proven
	wasUnsaved := a.isUnsaved
	if a.save(); a.wasInterrupted {
		return errTurnLost
	} else if a.failure == nil {
		return nil
	}
	a.isUnsaved = wasUnsaved
	var before state
	if err := json.Unmarshal(stored, &before); err != nil {
		return cannotStore(fmt.Errorf("%w, and cannot take the change back: %v", a.failure, err))
	}
	before.Wall, before.Offset, before.proofs = a.state.Wall, a.state.Offset, proven
	before.seatKey = a.state.seatKey
	a.state, a.stored, a.proven = before, stored, proven
	return a.failure
}

// commit writes the request of the running call.
func (a *Agent) commit() error {
	if !a.renews {
		return a.store()
	}
	a.save()
	return nil
}

// writeFile replaces a file. After a crash, it has the old or the new content.
// The sync can take long, so mayReplace is asked after it.
func writeFile(path string, slotNumber int, data []byte, mayReplace func() error) error {
	temporary := path + ".new"
	// A process that has lost its turn may still be writing, and must not rename half of another one's file.
	if slotNumber > 0 {
		temporary += fmt.Sprintf("-%d", slotNumber)
	}
	if err := removeFile(temporary); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	file, err := openPrivate(temporary, os.O_EXCL)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	if err := closeAfter(file, err); err != nil {
		return err
	}
	if err := mayReplace(); err != nil {
		return err
	}
	return replaceFile(temporary, path)
}

// closeAfter closes the file and returns the first error.
func closeAfter(file *os.File, err error) error {
	if closed := file.Close(); err == nil {
		return closed
	}
	return err
}
