// Package licraft asks a licraft server for licenses. It speaks version 1 of the product protocol.
package licraft

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"
)

// Device is the identity of one machine or installation.
type Device struct {
	PID      string `json:"pid"`
	SN       string `json:"sn"`
	HostName string `json:"host_name,omitempty"`
}

// Config describes the product and its server. Only PID and Root are required.
type Config struct {
	Folder string   // Holds the state. Several processes can share it. Default: one for this PID, user and host.
	URLs   []string // The addresses of the server. Default: those of Connection, or the stored ones of a registered product.
	CA     string   // The TLS authorities: PEM, or "sha256:HEX" with commas between. Required with URLs.
	Root   string   // Your vendor root, built into the product: PEM or a fingerprint. "any" accepts the licenses of every vendor.
	Proxy  string   // http://HOST:PORT or http://NAME:PASSWORD@HOST:PORT. Default: LICRAFT_PROXY.

	PID, SN                                string   // The product id and the serial number. Without an SN, the machine counts as the device.
	ProductType, SoftwareVersion, HostName string   // Shown to administrators. Default type: PID. The vendor can limit the versions.
	User, Label                            string   // For allocation rules. Defaults: see NoLoginName, and LICRAFT_LABEL.
	Devices                                []Device // The other devices, if the product is a cluster.
	Device                                 *Device  // The device of that cluster that sends.

	Timeout time.Duration // The length of a round of attempts. Default: 30 seconds.
	Clock   Clock         // Default: SystemClock.
	Log     *log.Logger   // Gets the notices, and the problems that no call returns. Default: log.Default().

	ReleaseDate  string // The day of this release, as YYYY-MM-DD. The vendor's maintenance date is compared with it.
	RequireProof bool   // A license also stops when the vendor's proof expires. Root must not be "any".
	Ephemeral    bool   // The product is a job: it needs a token for jobs, and no Folder and no SN.

	// Connection is licraft://TOKEN@HOST:PORT/sha256:HEX, as `licraft token create` prints it. It gives the defaults
	// of URLs, CA and the token. If it and URLs are empty, the agent reads LICRAFT_CONNECTION, or the
	// LICRAFT_CONNECTION_<NAME> of its vendor.
	Connection string
	Boot       uint64 // Identifies the boot from which Clock counts. Default: SystemBoot().

	// NoEnforce lets a Checkout use a license that was never purchased, if the license's policy allows overage.
	NoEnforce bool

	// Without a User, a Checkout or a job sends the login name. Without a HostName, a Checkout sends the name of the
	// machine. These turn that off, as LICRAFT_PRIVATE=user,host does.
	NoLoginName, NoHostName bool

	// ServerWait makes a Checkout give up when no server has responded for this long, although it would wait longer for
	// a busy seat. Set it in a desktop product. Default: only the limit of the Checkout applies.
	ServerWait time.Duration
}

func (c *Config) setDefaults() {
	if c.Timeout <= 0 {
		c.Timeout = 30 * time.Second
	}
	if c.ServerWait <= 0 {
		c.ServerWait = duration(never)
	}
	if c.Clock == nil {
		c.Clock = SystemClock
	}
	if c.Log == nil {
		c.Log = log.Default()
	}
	if c.Boot == 0 {
		c.Boot = SystemBoot()
	}
	if c.ProductType == "" {
		c.ProductType = c.PID
	}
}

// Codes of errors that the agent finds itself. All other codes come from the server.
const (
	CodeUnreachable  = "unreachable"  // No valid answer came in time.
	CodeUntrusted    = "untrusted"    // It is not the right server. Waiting does not help.
	CodeUnregistered = "unregistered" // The call needs a registration.
	CodeInvalid      = "invalid"      // The Config, an argument, an imported file or the order of calls is wrong.
	CodeStorage      = "storage"      // The disk, the clock or the source of randomness has failed.
	CodeLocked       = "locked"       // Another agent has the folder and cannot share it, so this one only reads.
	CodeNotGranted   = "not-granted"  // A license of a Checkout does not count, although the server has not denied it.
)

// ErrNoConnection is in an Error with CodeInvalid if the product has no connection string yet, so that it should ask its
// user for one. Check for it with errors.Is.
var ErrNoConnection = errors.New("no connection string")

// Error is the type of all errors of an Agent.
type Error struct {
	Code   string // Stable, for programs.
	Signed bool   // The server has signed this refusal. Otherwise a code of the server is only a hint.
	Cause  Cause  // Why a license is denied. Empty for other errors.

	wrapped error
	status  int
	number  int64
}

func (e *Error) Error() string { return e.wrapped.Error() }
func (e *Error) Unwrap() error { return e.wrapped }

func fail(code, format string, args ...any) *Error {
	return &Error{Code: code, wrapped: fmt.Errorf(format, args...)}
}

// details returns the Error in err, or an empty one.
func details(err error) Error {
	var e *Error
	if errors.As(err, &e) {
		return *e
	}
	return Error{}
}

// isPermanent tells whether err is a failure that waiting cannot help.
func isPermanent(err error) bool { return err != nil && details(err).Code != CodeUnreachable }

// Agent holds the licenses of one product. It is safe for concurrent use.
type Agent struct {
	config   Config // A checkout that moves changes some fields under mu: see moveTo.
	root     anchors
	proxy    proxyChoice
	calling  chan struct{} // Held for a whole call that makes a request.
	files    *licenseFiles // Nil unless it belongs to a checkout.
	enforces bool          // Every license ends after its term and its grace period, whatever its policy.

	mu     sync.Mutex // Guards the rest. It is released while a call waits for the network.
	closed bool
	core
	placement *placement // Nil unless it is a checkout without a token for jobs.
	tasks     []*task
	seatFiles []seatFile
	offersTo  string // The goroutine whose later checkouts may use the seats, or empty.
	idleSince int64  // The uptime since which the checkout is idle, or 0.

	servers      map[string]*server // By URL.
	server       *server            // The winner of the last attempt.
	kept         *line              // Its connection, or nil.
	direct       directWay
	responseTime time.Duration // How long the last response took, without the time for which it was held.
	quietUntil   int64         // The server has asked for a pause until this uptime.
}

// core is the part of an Agent that belongs to its state. A checkout that moves gets another one.
type core struct {
	role
	ca          anchors
	connection  *connection // Nil without a connection string.
	allSkipped  error       // Why the environment has none for this product, or nil.
	givenURLs   []string    // Those of the Config, in their usual spelling.
	offeredURLs []string    // See connection.Offered.
	spareURLs   []string    // From a string in the environment with another CA. They are tried last, and TLS tells whose they are.

	state    state
	stored   []byte            // The state after the last write. A change that is taken back ends here.
	proven   map[string]*proof // The proofs that belong to stored.
	search   search
	outage   *outage // Nil if the last attempt of any process had a response.
	seats    seats
	queue    queue
	jobToken string // A job comes back with it if the server has forgotten it.
	sharing
	names

	claim           claim
	freed           counts // What this process has last given up because it was freed, not because it was idle.
	claimsMayDiffer bool   // The request of the product may not be the claim of this process alone.
	requestLessAt   int64  // An uptime: see requestLessEvery.
	waitFailure     error  // Why the last wait has ended.

	failure    error // Why the folder cannot be used.
	renews     bool  // The running call changes no wish of the product, so it goes on without the disk.
	storedTime int64 // The time of the agent at the last write.

	uptime   int64 // The last reading of the time since boot. All such times are milliseconds.
	storeAt  int64 // The uptime at which the time must be stored again.
	remindAt int64 // The uptime at which Maintain tells of a failure again.
}

// locked runs read with Agent.mu.
func locked[T any](a *Agent, read func() T) T {
	a.mu.Lock()
	defer a.mu.Unlock()
	return read()
}

// Open reads the state, or creates it. It sends nothing. Only a Checkout uses license files.
func Open(config Config) (*Agent, error) {
	config.setDefaults()
	noteSettings(&config)
	a, err := newAgent(config, role{})
	if err != nil {
		noteSupport(config.Log, "opening", err.Error)
	}
	return a, err
}

// check finds the mistakes that do not depend on the server or the state.
func (c *Config) check() error {
	if c.PID == "" {
		return fail(CodeInvalid, "the Config is not complete: set PID")
	}
	if c.RequireProof && c.Root == anyVendor {
		return fail(CodeInvalid, "cannot check proofs for any vendor; with RequireProof, set Config.Root to the text of your vendor-root.pem")
	}
	if _, err := time.Parse("2006-01-02", c.ReleaseDate); err != nil && c.ReleaseDate != "" {
		return fail(CodeInvalid, "Config.ReleaseDate %q is no date; write YYYY-MM-DD", c.ReleaseDate)
	}
	return nil
}

func newAgent(config Config, purpose role) (*Agent, error) {
	if config.Ephemeral {
		config.SN = "job" // The server gives each job its own.
	}
	if err := config.check(); err != nil {
		return nil, err
	}
	root, err := config.roots()
	if err != nil {
		return nil, err
	}
	if config.Folder == "" && !config.Ephemeral {
		folder, err := config.defaultFolder()
		if err != nil {
			return nil, err
		}
		config.Folder = folder
	}
	config.setDefaults()
	noteSupport(config.Log, "directory", func() string {
		if config.Ephemeral {
			return "none"
		}
		return config.Folder
	})
	a := &Agent{config: config, root: root, calling: make(chan struct{}, 1), seatFiles: seatFilesOfEnvironment()}
	if a.role = purpose; a.isCheckout {
		a.seatFiles = append(a.seatFiles, enclosingCheckouts()...)
	}
	a.enforces = a.isCheckout && !config.NoEnforce
	if err := a.findNames(); err != nil {
		return nil, err
	}
	if err := a.connect(a.isCheckout); err != nil {
		return nil, err
	}
	_, uptime, err := config.Clock()
	if err != nil {
		return nil, fail(CodeStorage, "cannot read the clock: %w; set Config.Clock", err)
	}
	a.uptime, a.tasks = uptime.Milliseconds(), a.newTasks()
	if a.ca, err = parseAnchors(a.config.CA); err != nil {
		return nil, fail(CodeInvalid, "cannot read Config.CA: %w; use the value that came with the token", err)
	}
	if err := a.readServers(); err != nil {
		return nil, err
	}
	if err := a.change(a.openState); err != nil {
		return nil, err
	}
	return a, nil
}

// Close waits for the running call, ends Run and unlocks the folder. It gives no license back,
// but other processes release what only this one has requested.
func (a *Agent) Close() error {
	return a.exclusively(context.Background(), func() error {
		a.closeKept()
		writes := !a.readsOnly()
		if writes {
			a.saveWithoutWaiting()
		}
		a.leave()
		if p := a.placement; p != nil {
			p.unlock(&p.place)
			p.unlockFirst()
		}
		a.closed, a.seats, a.seatFiles = true, seats{}, nil
		if writes && a.failure != nil {
			return fail(CodeStorage, "the agent is closed, but not cleanly: %w", a.failure)
		}
		return nil
	})
}
