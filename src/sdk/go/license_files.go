package licraft

// Finds and reads the license files of this machine, and keeps what a checkout has taken from them.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// LicenseVariable is the environment variable that lists license files and their directories, as PATH lists directories.
const LicenseVariable = "LICRAFT_LICENSE"

// A product that keeps running finds a renewal after this time.
const readFilesAgain = 10 * minute

// licenseFiles is the files that one product has read. It is safe for concurrent use.
type licenseFiles struct {
	config Config
	roots  anchors  // Empty for any vendor.
	places []string // Those that the user has named.
	taken  counts   // What a checkout has from the files. It does not change after take.

	mu       sync.Mutex
	coverage coverage
	readAt   int64 // An uptime.
}

func findLicenseFiles(config Config) (*licenseFiles, error) {
	roots, err := config.roots()
	if err != nil {
		return nil, err
	}
	config.setDefaults()
	f := &licenseFiles{config: config, roots: roots}
	f.coverage = coverage{machineCode: ownMachineCode(), release: release{config.SoftwareVersion, config.ReleaseDate}}
	for _, place := range filepath.SplitList(os.Getenv(LicenseVariable)) {
		if place == "" {
			continue
		}
		// The product may change its working directory. Without one, reading the relative path reports the error.
		if absolute, err := filepath.Abs(place); err == nil {
			place = absolute
		}
		f.places = append(f.places, place)
	}
	// Vendors can use the same tags.
	if len(roots) > 0 {
		f.coverage.directory = licenseDirectory()
	}
	f.readClocks()
	f.read()
	return f, nil
}

// withCoverage runs use with what the files give now.
func withCoverage[T any](f *licenseFiles, use func(*coverage) T) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readClocks(); f.coverage.now.Uptime-f.readAt >= readFilesAgain {
		f.read()
	} else {
		f.advanceRecords(false)
	}
	return use(&f.coverage)
}

func (f *licenseFiles) readClocks() {
	wall, uptime, err := f.config.Clock()
	if err != nil {
		// The agent reports this. A term must end all the same.
		f.coverage.now.Wall = time.Now().UnixMilli()
		return
	}
	f.coverage.now = moment{Wall: most(0, wall.UnixMilli()), Uptime: uptime.Milliseconds(), Boot: f.config.Boot}
}

// read adds the blocks that are new.
func (f *licenseFiles) read() {
	f.readAt = f.coverage.now.Uptime
	f.coverage.unusable = nil
	for _, place := range f.places {
		f.readPlace(place)
	}
	// Only a path that the user has named must exist.
	if _, err := os.Stat(f.coverage.directory); err == nil {
		f.readPlace(f.coverage.directory)
	}
	f.advanceRecords(true)
}

func (f *licenseFiles) readPlace(place string) {
	paths, err := licenseFilesAt(place)
	if err != nil {
		f.noteUnreadable(place, err)
	}
	for _, path := range paths {
		if content, err := readLicenseFile(path); err != nil {
			f.noteUnreadable(path, err)
		} else {
			f.add(path, content)
		}
	}
}

func (f *licenseFiles) add(path string, content []byte) {
	c := &f.coverage
	for _, read := range readBlocks(content) {
		noteSupport(f.config.Log, "license file "+path, read.describe)
		switch {
		case read.damage != nil:
			const format = "The license file %s has been changed, or is incomplete. Save it again from the vendor's message."
			c.unusable = append(c.unusable, fmt.Sprintf(format, path))
		case len(f.roots) > 0 && !f.roots.hasAny([]fingerprint{read.root}):
			c.foreign = path
		case !f.knows(read.block):
			c.sources = append(c.sources, &source{path, read.block, loadClockRecord(read.block, c.now)})
		}
	}
}

func (f *licenseFiles) knows(b *block) bool {
	for _, known := range f.coverage.sources {
		if known.block.id == b.id {
			return true
		}
	}
	return false
}

func (f *licenseFiles) noteUnreadable(path string, why error) {
	var withPath *os.PathError
	if errors.As(why, &withPath) {
		why = withPath.Err
	}
	noteSupport(f.config.Log, "license file "+path, why.Error)
	const format = "The license file %s cannot be read (%v). Check its path, and let every user read it."
	f.coverage.unusable = append(f.coverage.unusable, fmt.Sprintf(format, path, why))
}

func (f *licenseFiles) advanceRecords(mustSave bool) {
	c := &f.coverage
	for _, s := range c.sources {
		isDue := s.clock.advance(s.block, c.now) || mustSave
		if !isDue || !s.block.needsClockRecord() || !s.block.isFor(c.machineCode) {
			continue
		}
		// A read-only home directory must not cost a paid license.
		if err := s.clock.save(s.block); err != nil {
			noteSupport(f.config.Log, "clock record", err.Error)
		}
	}
}

// licenseFilesAt returns the file itself, or the license files in a directory. Notepad adds ".txt" to a name.
func licenseFilesAt(place string) (paths []string, err error) {
	if info, err := os.Stat(place); err != nil || !info.IsDir() {
		return []string{place}, nil
	}
	entries, err := os.ReadDir(place)
	for _, entry := range entries {
		if name := lowerASCII(entry.Name()); strings.HasSuffix(name, ".lic") || strings.HasSuffix(name, ".lic.txt") {
			paths = append(paths, filepath.Join(place, entry.Name()))
		}
	}
	return paths, err
}

func readLicenseFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.LimitReader(file, maxLicenseFile+1))
	if err == nil && len(content) > maxLicenseFile {
		err = fmt.Errorf("it has more than %d bytes, the limit for such a file; check that it is the right file", maxLicenseFile)
	}
	return content, closeAfter(file, err)
}

// take keeps those of the licenses that the files cover, and returns the others.
func (f *licenseFiles) take(licenses counts) (rest counts) {
	f.taken = withCoverage(f, func(c *coverage) counts {
		return licenses.filter(func(tag string) bool { return c.covering(tag, licenses[tag]) != nil })
	})
	return licenses.missing(f.taken)
}

// denial tells why one of the licenses is not covered, or is nil.
func (f *licenseFiles) denial(licenses counts) error {
	if len(licenses) == 0 {
		return nil
	}
	return withCoverage(f, func(c *coverage) error { return c.firstDenial(licenses) })
}

func (f *licenseFiles) isHeld() bool { return f.denial(f.taken) == nil }

// ensure fails if a license has lapsed, and no new file renews it.
func (f *licenseFiles) ensure() error {
	if f.isHeld() {
		return nil
	}
	return withCoverage(f, func(c *coverage) error {
		f.read()
		return c.firstDenial(f.taken)
	})
}

func (f *licenseFiles) noConnection(licenses counts) error {
	return withCoverage(f, func(c *coverage) error { return c.noConnection(licenses) })
}

func (f *licenseFiles) notices() []string {
	if len(f.taken) == 0 {
		return nil
	}
	return withCoverage(f, func(c *coverage) (notices []string) {
		for _, tag := range f.taken.sortedTags() {
			if e := c.covering(tag, f.taken[tag]); e != nil {
				notices = appendText(notices, e.notice())
			} else if lapse := c.denial(tag, f.taken[tag]); lapse != nil {
				notices = append(notices, lapse.Error())
			}
		}
		return notices
	})
}

// addedTo is the status with the licenses that the checkout has taken.
func (f *licenseFiles) addedTo(status Status) Status {
	return withCoverage(f, func(c *coverage) Status {
		c.addTo(&status, f.taken)
		return status
	})
}
