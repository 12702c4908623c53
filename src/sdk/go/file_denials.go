package licraft

// Why the license files of a machine do not cover a license.

import (
	"fmt"
	"strings"
)

// Codes of a Checkout that has no server, and whose license files do not cover a license.
const (
	CodeFileExpired      = "file-expired"       // The term and its grace period are over.
	CodeFileInsufficient = "file-insufficient"  // The file has too few, or its term has not begun.
	CodeFileOtherMachine = "file-other-machine" // The file is for another machine code.
	CodeFileUnusable     = "file-unusable"      // A file is damaged, or cannot be read.
)

// denial is nil if the files cover the license, or have nothing to do with it. The first cause gives the code.
func (c *coverage) denial(tag string, count int64) error {
	if c.covering(tag, count) != nil {
		return nil
	}
	var codes, texts []string
	add := func(code, text string) {
		codes = append(codes, code)
		texts = append(texts, text)
	}
	own := c.newestHere(tag)
	if own != nil && own.isAllowed {
		add(c.shortage(own, count))
	} else if own != nil {
		add("version-not-allowed", c.wrongVersion(own))
	}
	newest := own
	for _, e := range c.entries(tag) {
		if newest == nil || e.issued() > newest.issued() {
			newest = e
		}
	}
	if newest != own {
		add(CodeFileOtherMachine, c.wrongMachine(newest.source))
	}
	if len(c.unusable) > 0 {
		add(CodeFileUnusable, c.unusable[0])
	}
	if len(codes) == 0 {
		return nil
	}
	err := fail(codes[0], "%s", strings.Join(texts, " "))
	if err.Code == CodeFileExpired {
		err.Cause = CauseExpired
	}
	return err
}

// firstDenial is that of the first of these licenses that has one.
func (c *coverage) firstDenial(licenses counts) error {
	for _, tag := range licenses.sortedTags() {
		if err := c.denial(tag, licenses[tag]); err != nil {
			return err
		}
	}
	return nil
}

// anyDenial tells why the files give no license at all, or is nil if none of them is the cause.
func (c *coverage) anyDenial() error {
	// Without a block, only an unusable file can be the cause, whatever the tag.
	for _, tag := range append(c.tags(), "") {
		if err := c.denial(tag, 1); err != nil {
			return err
		}
	}
	return nil
}

// shortage tells why an entry has fewer than count.
func (c *coverage) shortage(e *fileEntry, count int64) (code, text string) {
	quantity := e.quantity()
	if start := e.nextStart(e.time); quantity == 0 && start != forever {
		return CodeFileInsufficient, fmt.Sprintf("The license for %s in %s begins on %s (UTC).", e.Tag, e.source.path, dayText(start))
	}
	if quantity == 0 && e.validUntil() != forever {
		return CodeFileExpired, c.expiry(e)
	}
	const format = "The license file %s has %d of %s, but %d are needed. Ask the vendor for more."
	return CodeFileInsufficient, fmt.Sprintf(format, e.source.path, quantity, e.Tag, count)
}

func (c *coverage) expiry(e *fileEntry) string {
	kind := "license for"
	advice := "Ask the vendor for a renewed file."
	if e.trialEnd(e.time) != forever {
		kind = "trial of"
		advice = "Ask the vendor for a license."
	}
	stop := e.validUntil()
	if c.now.Wall < stop {
		advice = "The clock of this machine has been turned back. If it was wrong before, ask the vendor to issue the file again."
	}
	return fmt.Sprintf("The %s %s in %s has expired: its last day was %s (UTC). %s", kind, e.Tag, e.source.path, lastDay(stop), advice)
}

func (c *coverage) wrongVersion(e *fileEntry) string {
	if text := e.Policy.maintenanceText(e.Tag, c.release.Date); text != "" {
		return text
	}
	const format = "The license for %s in %s is not for version %s. Use another version, or ask the vendor for an upgrade."
	return fmt.Sprintf(format, e.Tag, e.source.path, c.release.Version)
}

func (c *coverage) wrongMachine(s *source) string {
	advice := "Ask the vendor for a file for the machine code " + c.machineCode + "."
	if c.machineCode == "" {
		advice = "This machine has no machine ID. In a container, mount /etc/machine-id of the host."
	}
	return fmt.Sprintf("The license file %s is for another machine (%s). %s", s.path, s.block.Machine, advice)
}

// noConnection is the error of a product that has no server, and for whose licenses the files give no denial.
func (c *coverage) noConnection(licenses counts) error {
	var remark, place, offer string
	if len(c.sources) > 0 && len(licenses) > 0 {
		remark = fmt.Sprintf(", and the license file %s lacks %s", c.sources[0].path, licenses.sortedTags()[0])
	} else if c.foreign != "" {
		remark = fmt.Sprintf(", and the license file %s is from another vendor", c.foreign)
	}
	if c.directory != "" {
		place = " (NAME.lic in " + c.directory + ")"
	}
	if c.machineCode != "" {
		offer = "; for a license file" + place + ", send the vendor the machine code " + c.machineCode
	}
	return fail(CodeInvalid, "%w is set%s: %s%s", ErrNoConnection, remark, connectionAdvice, offer)
}
