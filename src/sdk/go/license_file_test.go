package licraft

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

type shownBlock struct {
	ID, Root, Customer, Machine string
	Issued                      int64
}

type fileVector struct {
	VendorRoot []byte `json:"vendor_root"`
	TestRoot   []byte `json:"test_root"`
	Machines   []struct{ ID, Code string }
	Files      map[string]struct {
		Content []byte
		Blocks  []*shownBlock
	}
	Cases []struct {
		Description, Root, Tag string
		Files                  []string
		MachineCode            string `json:"machine_code"`
		Version                string `json:"software_version"`
		ReleaseDate            string `json:"release_date"`
		Time, Count            int64
		Expect                 struct {
			Count  int64
			Denial string
			Line   shownLicense
		}
	}
	Clocks []struct {
		Description string
		Looks       []struct {
			Now            moment
			Record         clockRecord
			Write, Covered bool
		}
	}
}

// The start of day 0 of the vector. Its trial ends on day 14.
var dayZero = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()

func readFileVector(t *testing.T) (v fileVector) {
	readVector(t, "license-files.json", &v)
	if len(v.Machines) == 0 || len(v.Files) == 0 || len(v.Cases) == 0 || len(v.Clocks) == 0 {
		t.Fatal("the vector is empty")
	}
	return v
}

func (v fileVector) root(name string) string {
	if name == anyVendor {
		return anyVendor
	}
	return fmt.Sprintf("%x", sha256.Sum256(map[string][]byte{"vendor_root": v.VendorRoot, "test_root": v.TestRoot}[name]))
}

// newMachine gives the test its own machine ID and home directory, and no connection string.
func newMachine(t *testing.T, id string) (home string) {
	readMachineID = func() string { return id }
	t.Cleanup(func() { readMachineID = machineID })
	home = t.TempDir()
	for _, name := range []string{"HOME", "XDG_STATE_HOME", "LOCALAPPDATA"} {
		t.Setenv(name, home)
	}
	t.Setenv(ConnectionVariable, "")
	t.Setenv(LicenseVariable, "")
	return home
}

// desktop is a product on the first machine of the vector, with a directory for license files.
type desktop struct {
	vector          fileVector
	config          Config
	home, directory string
	now             atomic.Int64
}

func newDesktop(t *testing.T, files ...string) *desktop {
	d := &desktop{vector: readFileVector(t), directory: t.TempDir()}
	d.home = newMachine(t, d.vector.Machines[0].ID)
	t.Setenv(LicenseVariable, d.directory)
	d.config = Config{PID: "P", SoftwareVersion: "1.0", Root: d.vector.root("vendor_root"), Log: log.New(io.Discard, "", 0)}
	d.config.Clock = func() (time.Time, time.Duration, error) { return time.UnixMilli(d.now.Load()), 0, nil }
	d.setDay(1)
	for _, name := range files {
		d.install(t, name)
	}
	return d
}

func (d *desktop) setDay(number int64) { d.now.Store(dayZero + number*day) }

func (d *desktop) install(t *testing.T, name string) {
	must(t, os.WriteFile(filepath.Join(d.directory, name+".LIC.txt"), d.vector.Files[name].Content, 0o600))
}

func (d *desktop) checkout(t *testing.T, licenses counts) (*Seat, error) {
	seat, err := Checkout(context.Background(), d.config, licenses, 0)
	if err == nil {
		t.Cleanup(func() { must(t, seat.Close()) })
	}
	return seat, err
}

func TestMachineCodes(t *testing.T) {
	for _, machine := range readFileVector(t).Machines {
		newMachine(t, machine.ID+"\n")
		if code, err := MachineCode(); code != machine.Code {
			t.Errorf("%s: got %q, %v", machine.ID, code, err)
		}
	}
	newMachine(t, "uninitialized")
	if code, err := MachineCode(); err == nil {
		t.Errorf("a machine without an ID has the code %q", code)
	}
}

func asJSON(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	must(t, err)
	return string(text)
}

func TestOnlyGenuineBlocksAreRead(t *testing.T) {
	for name, file := range readFileVector(t).Files {
		var got []*shownBlock
		for _, b := range readBlocks(file.Content) {
			var shown *shownBlock
			if b.damage == nil {
				shown = &shownBlock{b.id, fmt.Sprintf("%x", b.root[:]), b.Customer, b.Machine, b.Issued}
			}
			got = append(got, shown)
		}
		if asJSON(t, got) != asJSON(t, file.Blocks) {
			t.Errorf("%s: expected %s, got %s", name, asJSON(t, file.Blocks), asJSON(t, got))
		}
	}
}

func TestAProductGetsWhatItsFilesCover(t *testing.T) {
	v := readFileVector(t)
	for _, c := range v.Cases {
		newMachine(t, "")
		f, err := findLicenseFiles(Config{Root: v.root(c.Root), SoftwareVersion: c.Version, ReleaseDate: c.ReleaseDate})
		must(t, err)
		f.coverage = coverage{machineCode: c.MachineCode, release: f.coverage.release, now: moment{Wall: c.Time}}
		for _, name := range c.Files {
			f.add(name, v.Files[name].Content)
		}
		f.advanceRecords(false)
		if code := details(f.coverage.denial(c.Tag, c.Count)).Code; code != c.Expect.Denial {
			t.Errorf("%s %v: expected the denial %q, got %q", c.Description, c.Files, c.Expect.Denial, code)
		}
		var got shownLicense
		if f.coverage.covering(c.Tag, c.Count) != nil {
			l, _ := f.coverage.line(c.Tag, c.Count)
			got = shownLicense{l.Count, Reason(l.words()), l.PaidUntil.UTC(), l.ValidUntil.UTC(), l.Attributes}
		}
		expected := c.Expect.Line
		if expected.Count = c.Expect.Count; fmt.Sprint(got) != fmt.Sprint(expected) {
			t.Errorf("%s %v: expected %+v, got %+v", c.Description, c.Files, expected, got)
		}
	}
}

func TestClockRecords(t *testing.T) {
	v := readFileVector(t)
	b := readBlocks(v.Files["terms"].Content)[0].block
	for _, c := range v.Clocks {
		s := &source{block: b, clock: newClockRecord(b, c.Looks[0].Now)}
		for i, look := range c.Looks {
			write := s.clock.advance(b, look.Now)
			files := coverage{machineCode: b.Machine, now: look.Now, sources: []*source{s}}
			if covered := files.covering("TRIAL", 1) != nil; s.clock != look.Record || write != look.Write || covered != look.Covered {
				t.Errorf("%s Look %d: expected %+v, got %+v, %v, %v", c.Description, i, look, s.clock, write, covered)
			}
		}
	}
}

func TestAFileNeedsNoServerAndNoDirectory(t *testing.T) {
	d := newDesktop(t, "notepad")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	t.Setenv(ConnectionVariable, connectionTo(listener.Addr().String()))
	t.Setenv(borrowVariable, "3")
	seat, err := d.checkout(t, counts{"BASE": 2})
	must(t, err)
	must(t, seat.Borrow(context.Background(), 3))
	must(t, seat.Ensure(context.Background()))
	if status := seat.Status(); !seat.Held() || seat.Agent().Count("BASE") != 2 || status.State != Authorized || status.MayRestrict() {
		t.Errorf("got %+v", status)
	}
	must(t, seat.Close())
	if seat.Held() || seat.Agent().Count("BASE") != 0 {
		t.Error("the license outlasts the checkout")
	}
	must(t, listener.(*net.TCPListener).SetDeadline(time.Now().Add(10*time.Millisecond)))
	if _, err := listener.Accept(); err == nil {
		t.Error("the checkout has connected to the server")
	}
	if entries, err := os.ReadDir(d.home); len(entries) > 0 {
		t.Errorf("the checkout has left %v, %v", entries, err)
	}
}

func TestATrialEndsAndStaysEnded(t *testing.T) {
	d := newDesktop(t, "terms")
	seat, err := d.checkout(t, counts{"TRIAL": 1})
	must(t, err)
	for number, expected := range []string{1: "TRIAL is a trial. It works until 2026-01-14", 7: "ends in 7 days", 13: "ends today", 14: "has expired"} {
		if d.setDay(int64(number)); expected != "" && !strings.Contains(strings.Join(seat.Notices(), " "), expected) {
			t.Errorf("day %d: got %q", number, seat.Notices())
		}
	}
	if e := details(seat.Ensure(context.Background())); e.Code != CodeFileExpired || e.Cause != CauseExpired || seat.Held() || !seat.Status().MayRestrict() {
		t.Errorf("got %+v", e)
	}
	must(t, seat.Close())
	d.setDay(2)
	if _, err := d.checkout(t, counts{"TRIAL": 1}); details(err).Code != CodeFileExpired {
		t.Errorf("after the clock was turned back: %v", err)
	}
}

func TestEnsureFindsARenewal(t *testing.T) {
	d := newDesktop(t, "two-blocks")
	seat, err := d.checkout(t, counts{"BASE": 1})
	must(t, err)
	if d.setDay(1500); seat.Held() {
		t.Fatal("the term has not ended")
	}
	d.install(t, "clean")
	must(t, seat.Ensure(context.Background()))
}

func TestWithoutAFileTheErrorHasTheMachineCode(t *testing.T) {
	d := newDesktop(t, "clean")
	_, err := d.checkout(t, counts{"BASE": 1, "OTHER": 1})
	if !errors.Is(err, ErrNoConnection) || !strings.Contains(err.Error(), d.vector.Machines[0].Code) {
		t.Errorf("got %v", err)
	}
}

func TestAWaitingCheckoutHasNoticesAndEndsWithClose(t *testing.T) {
	d := newDesktop(t, "terms")
	d.setDay(20)
	var written bytes.Buffer
	d.config.Log = log.New(&written, "", 0)
	d.config.Connection = connectionTo(closedAddress(t))
	seat, err := StartCheckout(context.Background(), d.config, counts{"TRIAL": 1}, time.Hour)
	must(t, err)
	for begun := time.Now(); len(seat.Notices()) < 2; time.Sleep(20 * time.Millisecond) {
		if time.Since(begun) > 30*time.Second {
			t.Fatalf("the outage and the expired trial are not in %q", seat.Notices())
		}
	}
	must(t, seat.Close())
	if err := seat.Ensure(context.Background()); !errors.Is(err, context.Canceled) || !strings.Contains(written.String(), "has expired") {
		t.Errorf("got %v, and the log %q", err, written.String())
	}
}

// closedAddress refuses connections.
func closedAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	must(t, listener.Close())
	return listener.Addr().String()
}
