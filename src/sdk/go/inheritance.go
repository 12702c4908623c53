package licraft

// Seats that `licraft agent run` hands down to the processes of its job. ../processes.md has the format.

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

const seatsVariable = "LICRAFT_SEATS"

// seatFile is one file of LICRAFT_SEATS, or an enclosing checkout, as it was last read.
type seatFile struct {
	path          string
	checkout      *Agent // Nil for a file.
	content, root []byte // What was verified, and the pinned root at that time.
	seats         *jobSeats
	failure       error
	isOuter       bool // It belongs to a job around this process.
}

// jobSeats is the content of such a file. Only the response is signed.
type jobSeats struct {
	Answer     json.RawMessage
	Chain      [][]byte
	Seats      []heldSeats
	Boot       uint64
	LeaseStart int64 `json:"lease_start"` // An uptime.
	Time       int64 // The time of the server at LeaseStart.

	// Older wrappers write neither of these.
	Keeper   *keeper
	Identity *jobIdentity

	response *answer
	isLive   bool // An enclosing checkout has just found that it holds Seats.
}

type heldSeats struct {
	Tag   string
	Count int64
}

type jobIdentity struct {
	User, Label string
	Tokens      []string // See seatsTokenHash.
}

func seatsTokenHash(token string) string { return digest([]byte("seats:" + token)) }

// inheritedLicense is a seat of the job.
type inheritedLicense struct {
	License
	tag   string
	limit int64 // The highest count that its proof allows.
}

func seatFilesOfEnvironment() (files []seatFile) {
	// Windows has no `licraft agent run`, so a value there was copied from another host.
	if runtime.GOOS == "windows" {
		return nil
	}
	for _, path := range filepath.SplitList(os.Getenv(seatsVariable)) {
		files = append(files, seatFile{path: path})
	}
	return files
}

// inherit reads the files again. One that fails a check gives no seats.
func (a *Agent) inherit() {
	for i := range a.seatFiles {
		file := &a.seatFiles[i]
		if file.checkout != nil {
			a.inheritFromCheckout(file)
			continue
		}
		content, err := readFile(file.path)
		switch {
		case errors.Is(err, os.ErrNotExist):
			// It is missing after the job, and on the other hosts to which a scheduler copies the environment.
			*file = seatFile{path: file.path}
		case err != nil || len(content) == 0:
			*file = seatFile{path: file.path, failure: err}
		case !bytes.Equal(content, file.content) || !bytes.Equal(a.state.Root, file.root):
			file.content = content
			file.root = a.state.Root
			file.seats, file.failure = a.verifySeats(content)
		}
		file.isOuter = err == nil && (file.seats == nil || file.seats.Keeper == nil || file.seats.Keeper.isAncestor())
		if file.seats != nil && a.hasExpired(file.seats) {
			file.seats = nil
			file.failure = errors.New("it has expired")
		}
	}
}

func (a *Agent) verifySeats(content []byte) (*jobSeats, error) {
	job := &jobSeats{}
	if err := json.Unmarshal(content, job); err != nil {
		return nil, err
	}
	if err := a.authenticateSeats(job); err != nil {
		return nil, err
	}
	if job.LeaseStart < 0 || job.Time > forever {
		return nil, errors.New("its times are out of range")
	}
	return job, nil
}

func (a *Agent) authenticateSeats(job *jobSeats) (err error) {
	anyAccount := trust{Root: a.state.Root, Chain: job.Chain}
	if job.response, err = anyAccount.authenticate(job.Answer, a.root); err != nil {
		return err
	}
	if job.response.Type != "authorized" {
		return errors.New("it has the wrong type")
	}
	return nil
}

// timeOf estimates the time of the job's server.
func (a *Agent) timeOf(job *jobSeats) int64 {
	a.tick()
	atStart := most(most(0, job.Time), job.response.Time)
	return most(a.state.Newest, atStart+most(0, a.uptime-job.LeaseStart))
}

func (a *Agent) hasExpired(job *jobSeats) bool {
	expires := job.response.Expires
	// Anybody can hold the time in the file back.
	return a.timeOf(job) >= expires || a.config.RequireProof && a.state.Wall >= expires
}

func (a *Agent) inheritanceFailure() error {
	for _, file := range a.seatFiles {
		if file.failure != nil {
			return fmt.Errorf("the seats in %s (%s) cannot be used: %w", file.path, seatsVariable, file.failure)
		}
	}
	return nil
}

// providers are the jobs whose seats this process may use.
func (a *Agent) providers() (jobs []*jobSeats) {
	counted := map[string]bool{a.state.Instance: true}
	for _, file := range a.seatFiles {
		job := file.seats
		if job == nil || !file.isOuter || counted[job.response.Instance] || !a.isSameVendor(job) || !a.hasIdentityOf(job) {
			continue
		}
		counted[job.response.Instance] = true
		jobs = append(jobs, job)
	}
	return jobs
}

func (a *Agent) inheritedLicenses() (all []inheritedLicense) {
	for _, job := range a.providers() {
		for _, l := range job.response.Licenses {
			if l.LeaseSeconds != 0 || job.isLive && l.BorrowedUntil != 0 {
				all = append(all, a.judgeInherited(job, l))
			}
		}
	}
	return all
}

// hasIdentityOf is false for a process that names another user, label or token than its job. The server's rules must
// decide on such a process.
func (a *Agent) hasIdentityOf(job *jobSeats) bool {
	if job.Identity == nil {
		return true
	}
	token := a.tokenOrDefault(a.jobToken)
	hasToken := token == ""
	for _, hash := range job.Identity.Tokens {
		hasToken = hasToken || hash == seatsTokenHash(token)
	}
	hasUser := a.config.User == "" || strings.EqualFold(a.config.User, job.Identity.User)
	return hasToken && hasUser && (a.config.Label == "" || a.config.Label == job.Identity.Label)
}

// outerJobs counts the jobs around this process. It drops when one ends.
func (a *Agent) outerJobs() (count int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, file := range a.seatFiles {
		if file.isOuter {
			count++
		}
	}
	return count
}

// isSameVendor matters because vendors can use the same tags. A file is verified against any root until the product has
// pinned its own, so until then the mark of its token tells the vendor.
func (a *Agent) isSameVendor(job *jobSeats) bool {
	if len(a.root) > 0 || a.state.Root != nil || a.connection == nil {
		return true
	}
	mark := a.connection.mark()
	return mark == "" || mark == rootMark(sha256.Sum256(job.response.from.Root))
}

func (a *Agent) judgeInherited(job *jobSeats, l granted) inheritedLicense {
	now := a.timeOf(job)
	proof := job.response.proofs[l.Tag]
	held, stopped := a.heldByJob(job, l)
	unlimited := l
	unlimited.Count = forever
	return inheritedLicense{
		License: newLicense(l, a.judgeBy(proof, l, now), held, stopped),
		tag:     l.Tag,
		limit:   a.judgeBy(proof, unlimited, now).count,
	}
}

func (a *Agent) heldByJob(job *jobSeats, l granted) (int64, Reason) {
	age := a.uptime - job.LeaseStart
	if hasEnded := job.Boot != a.config.Boot || age < 0 || age >= l.LeaseSeconds*second; hasEnded && !job.isLive {
		return 0, ReasonLeaseEnded
	}
	for _, seat := range job.Seats {
		if seat.Tag == l.Tag && seat.Count > 0 {
			return seat.Count, ""
		}
	}
	return 0, ""
}

func (l inheritedLicense) addedTo(own int64) int64 { return most(own, least(own+l.Count, l.limit)) }

// notInherited is what the product must still request itself.
func (a *Agent) notInherited(licenses counts) counts {
	rest := licenses.filter(licenses.has)
	for _, inherited := range a.inheritedLicenses() {
		rest[inherited.tag] -= inherited.Count
	}
	// A smaller count would return a borrowed seat.
	for tag, count := range a.borrowed() {
		rest[tag] = most(rest[tag], least(count, licenses[tag]))
	}
	return rest.filter(rest.has)
}

func (a *Agent) inheritsAny(licenses counts) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.notInherited(licenses).equals(licenses)
}

func (a *Agent) addInherited(status *Status) {
	for _, inherited := range a.inheritedLicenses() {
		if inherited.Count > 0 && status.State == NoLicensesInUse {
			status.State = Authorized
		}
		own, exists := status.Licenses[inherited.tag]
		if !exists || own.Count == 0 && inherited.Count > 0 {
			own = inherited.License
		} else {
			own.Count = inherited.addedTo(own.Count)
		}
		status.Licenses[inherited.tag] = own
	}
}
