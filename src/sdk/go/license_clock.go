package licraft

// The time of a license file. No server tells it, and the user can set the clock.
//
// Two things must hold: a clock that is turned back prolongs no term, and a clock that was ahead by mistake shortens
// none. So the record follows the uptime, and takes a reading of the wall clock only when a later one has confirmed it.
// A clock that has passed the end of a license looks the same in both cases, and counts as right.

import (
	"errors"
	"path/filepath"
)

// A clock that is further ahead is probably wrong, as after a dead battery. Five years.
const longestJump = 1826 * day

// moment is one look at the clocks, in milliseconds.
type moment struct {
	Wall, Uptime int64
	Boot         uint64
}

// clockRecord is what is known about the time since a block was issued. All SDKs share its file.
type clockRecord struct {
	Time    int64 `json:"time"`    // It is at least this late.
	Reading int64 `json:"reading"` // A reading of the wall clock that waits for its confirmation.

	// The clocks at Time.
	Uptime int64  `json:"uptime"`
	Boot   uint64 `json:"boot"`
}

func newClockRecord(b *block, now moment) clockRecord {
	return clockRecord{Time: b.Issued, Uptime: now.Uptime, Boot: now.Boot}
}

// advance looks at the clocks, and tells whether the record has learned something that it must not lose.
func (r *clockRecord) advance(b *block, now moment) bool {
	passed := most(0, now.Uptime-r.Uptime)
	if hasRebooted := r.Boot != now.Boot && r.Boot != 0 && now.Boot != 0; hasRebooted {
		passed = now.Uptime
	}
	r.Time = most(r.Time+passed, b.Issued)
	r.Uptime = now.Uptime
	r.Boot = now.Boot
	if now.Wall > r.Time+longestJump {
		return false
	}
	before := *r
	isConfirmed := now.Wall >= r.Reading+day
	if isConfirmed {
		r.Time = most(r.Time, r.Reading)
	}
	if isConfirmed || now.Wall < r.Reading {
		r.Reading = now.Wall
	}
	for i := range b.Licenses {
		license := &b.Licenses[i]
		for _, stop := range license.stops() {
			if stop <= now.Wall && license.usable(stop) == 0 {
				r.Time = most(r.Time, stop)
			}
		}
	}
	return *r != before
}

// isPlausible keeps the sums of advance from overflowing.
func (r clockRecord) isPlausible() bool {
	return least(r.Time, least(r.Reading, r.Uptime)) >= 0 && most(r.Time, most(r.Reading, r.Uptime)) < forever
}

func clockRecordPath(b *block) (string, error) {
	home := stateHome()
	if !filepath.IsAbs(home) {
		return "", errors.New("this user has no home directory")
	}
	return filepath.Join(home, "licraft", "license-clocks", b.id), nil
}

// loadClockRecord takes a record that cannot be read for a new one.
func loadClockRecord(b *block, now moment) clockRecord {
	var stored clockRecord
	if path, err := clockRecordPath(b); err == nil {
		if found, _ := readInPlace(path, &stored); found && stored.isPlausible() {
			return stored
		}
	}
	return newClockRecord(b, now)
}

func (r clockRecord) save(b *block) error {
	path, err := clockRecordPath(b)
	if err != nil {
		return err
	}
	if err := makeDirectory(filepath.Dir(path)); err != nil {
		return err
	}
	return writeInPlace(path, r)
}
