package licraft

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func openForTest(t *testing.T, config Config) *Agent {
	t.Helper()
	a, err := Open(config)
	must(t, err)
	t.Cleanup(func() { must(t, a.Close()) })
	return a
}

func TestConcurrentAgentsLoseNoRecord(t *testing.T) {
	const records = 20
	config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor}
	agents := []*Agent{openForTest(t, config), openForTest(t, config), openForTest(t, config)}
	results := make(chan error, records)
	for i := 0; i < records; i++ {
		go func(a *Agent) { results <- a.Measure("GB", 1) }(agents[i%len(agents)])
	}
	for i := 0; i < records; i++ {
		must(t, <-results)
	}
	for _, a := range agents {
		if got := a.Status().Records; got != records {
			t.Errorf("expected %d records, got %d", records, got)
		}
	}
}

func TestAnOlderAgentAndANewOneNeverBothWrite(t *testing.T) {
	config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor}
	older, err := lockFile(filepath.Join(config.Folder, "lock"), exclusiveLock)
	must(t, err)
	a := openForTest(t, config)
	if err := a.Measure("GB", 1); details(err).Code != CodeLocked {
		t.Errorf("the new agent is not locked out: %v", err)
	}
	must(t, older.Close())
	must(t, a.Measure("GB", 1))
	if _, err := lockFile(a.path("lock"), exclusiveLock); !errors.Is(err, errLocked) {
		t.Errorf("the older agent is not locked out: %v", err)
	}
}

func TestAnUnsavedStateKeepsTheTurn(t *testing.T) {
	config := Config{Folder: t.TempDir(), PID: "P", Root: anyVendor}
	first := openForTest(t, config)
	other := openForTest(t, config)
	must(t, os.MkdirAll(first.statePath()+".new/obstacle", 0o700))
	first.saveWithoutWaiting()
	if other.follow(); other.turnFreeIn(true) == 0 {
		t.Error("another process could send with an outdated state")
	}
	must(t, os.RemoveAll(first.statePath()+".new"))
	must(t, first.Maintain(context.Background()))
	if other.follow(); other.turnFreeIn(true) != 0 {
		t.Error("the turn is not free after the state was saved")
	}
}

func TestSlotsDoNotReplaceEachOthersTemporaryFile(t *testing.T) {
	path := t.TempDir() + "/" + stateFile
	overtake := func() error { return writeFile(path, 1, []byte("other"), func() error { return nil }) }
	must(t, writeFile(path, 0, []byte("own"), overtake))
	if data, err := readFile(path); string(data) != "own" {
		t.Errorf("the state is %q: %v", data, err)
	}
}

func TestALargerDeniedClaimDoesNotKeepAFreeSeatAway(t *testing.T) {
	a := openForTest(t, Config{Ephemeral: true, PID: "P", Root: anyVendor})
	a.state.Instance = "1"
	a.state.Wanted.Licenses = counts{"SEAT": 11}
	a.state.Grant.Refused = []Refusal{{Tag: "SEAT", Code: "not-enough-licenses", Count: 11, Free: 10}}
	a.others = map[int]process{1: {Claim: claim{Kind: claimRequested, Licenses: counts{"SEAT": 11}}}}
	a.claim = claim{Kind: claimRequested, Licenses: counts{"SEAT": 1}}
	a.claimsMayDiffer = true
	if total, isDue := a.correction(); !isDue || !total.equals(a.claim.Licenses) {
		t.Errorf("the correction is %v, and due: %v", total, isDue)
	}
}
