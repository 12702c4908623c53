package licraft

import (
	"bytes"
	"context"
	"encoding/json"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// No test sends a request with it.
var unusedConnection = "licraft://token@127.0.0.1:1/sha256:" + strings.Repeat("0", 64)

// storeProduct writes the state of a registered product whose license SOLVER is counted by run.
func storeProduct(t *testing.T, folder string, change func(*state)) {
	t.Helper()
	key, err := newKey()
	must(t, err)
	s := state{Version: stateVersion, UDI: Device{PID: "P", SN: "1"}, Key: key, RunTags: []string{"SOLVER"}}
	s.Instance = "7"
	s.Grant.NextContact = time.Now().Add(time.Hour).UnixMilli()
	change(&s)
	data, err := json.Marshal(&s)
	must(t, err)
	must(t, os.MkdirAll(folder, 0o700))
	must(t, os.WriteFile(filepath.Join(folder, stateFile), data, 0o600))
}

func borrowSolver(s *state) {
	s.Grant.Licenses = []granted{{Tag: "SOLVER", Count: 1, BorrowedUntil: time.Now().Add(time.Hour).UnixMilli()}}
}

func openSolver(t *testing.T, config Config) *Agent {
	t.Helper()
	config.PID = "P"
	config.Root = anyVendor
	a, err := openForCheckout(config, counts{"SOLVER": 1})
	must(t, err)
	t.Cleanup(func() {
		if !a.closed {
			must(t, a.Close())
		}
	})
	return a
}

func TestACheckoutStartsAtTheLikelyPlace(t *testing.T) {
	t.Setenv(ConnectionVariable, unusedConnection)
	for name, c := range map[string]struct {
		product    func(*state) // Nil for an empty directory.
		connection string
		expected   placeKind
	}{
		"a string in the environment": {expected: placeRun},
		"a string in the settings":    {connection: unusedConnection, expected: placeShared},
		"counted by run":              {product: func(*state) {}, expected: placeRun},
		"the state of release 0.7.0":  {product: func(s *state) { s.RunTags = nil }, expected: placeShared},
		"a contact is due":            {product: func(s *state) { s.Grant.NextContact = 1 }, expected: placeShared},
		"borrowed":                    {product: borrowSolver, expected: placeBorrower},
	} {
		folder := t.TempDir()
		if c.product != nil {
			storeProduct(t, folder, c.product)
		}
		a := openSolver(t, Config{Folder: folder, Connection: c.connection})
		if got := a.placement.place.kind; got != c.expected {
			t.Errorf("%s: expected the place %d, got %d", name, c.expected, got)
		}
		must(t, a.Close())
	}
}

func TestOneCheckoutAsksFirstInADirectoryWithoutLicenses(t *testing.T) {
	config := Config{Folder: t.TempDir(), Connection: unusedConnection}
	startsAt := func(expected placeKind) *Agent {
		t.Helper()
		a := openSolver(t, config)
		if got := a.placement.place.kind; got != expected {
			t.Fatalf("expected the place %d, got %d", expected, got)
		}
		return a
	}
	closed := startsAt(placeShared)
	startsAt(placeRun)
	must(t, closed.Close())

	failed := &Seat{agent: startsAt(placeShared)}
	if hasMoved, err := failed.relocate(context.Background(), errClosed); hasMoved {
		t.Fatalf("it has moved after a failure: %v", err)
	}
	startsAt(placeShared)
}

func TestBorrowedLicensesServeOneRunAtATime(t *testing.T) {
	config := Config{Folder: t.TempDir(), Connection: unusedConnection}
	storeProduct(t, config.Folder, func(*state) {})
	storeProduct(t, borrowerPath(config.Folder, 1), func(*state) {})
	storeProduct(t, borrowerPath(config.Folder, 2), borrowSolver)

	first := openSolver(t, config)
	other := openSolver(t, config)
	if first.Count("SOLVER") != 1 || other.Count("SOLVER") != 0 {
		t.Fatalf("the runs have %d and %d seats", first.Count("SOLVER"), other.Count("SOLVER"))
	}
	if first.isTransient() || !other.isTransient() {
		t.Error("only the registration that has borrowed nothing must end")
	}
	must(t, first.Close())
	if openSolver(t, config).Count("SOLVER") != 1 {
		t.Error("the next run does not get the borrowed license")
	}
}

func TestARunKeepsItsLeasesWhenItPreparesToBorrow(t *testing.T) {
	t.Setenv(ConnectionVariable, unusedConnection)
	folder := t.TempDir()
	storeProduct(t, borrowerPath(folder, 1), func(s *state) { s.RunTags = nil })
	a := openSolver(t, Config{Folder: folder})
	a.state.Instance = "8"
	a.state.Grant.Licenses = []granted{{Tag: "SOLVER", Count: 1, LeaseSeconds: 60}}
	a.startLeases(a.uptime)

	must(t, a.prepareToBorrow(context.Background()))
	if stored := (&Config{Folder: borrowerPath(folder, 2)}).storedState(); stored.Instance != "8" || a.Count("SOLVER") != 1 {
		t.Errorf("the instance %q is stored, and has %d seats", stored.Instance, a.Count("SOLVER"))
	}
}

func TestOnlyTheSameGoroutineFindsAnOffer(t *testing.T) {
	config := Config{Folder: t.TempDir(), Connection: unusedConnection}
	storeProduct(t, config.Folder, borrowSolver)
	outer := openSolver(t, config)
	outer.offerSeats(goroutineID())
	elsewhere := make(chan int)
	go func() { elsewhere <- len(enclosingCheckouts()) }()
	if here, there := len(enclosingCheckouts()), <-elsewhere; here != 1 || there != 0 {
		t.Errorf("this goroutine finds %d offers, and another one %d", here, there)
	}
	if outer.withdrawOffer(); len(offers.byGoroutine) != 0 {
		t.Error("the offer stays")
	}
}

func TestAnOlderServerMayIgnoreTheFieldsOfRuns(t *testing.T) {
	var written bytes.Buffer
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor, Log: log.New(&written, "", 0)})
	must(t, a.learn(&answer{Ignored: []string{"run_licenses", "run_of", "alone", "releases"}}))
	if written.Len() > 0 {
		t.Errorf("the log has %q", written.String())
	}
}
