package licraft

// What the license files of a machine give a product.

// No administrator watches a file, so the user is told this long before a license stops without a grace period.
const warnBefore = 14 * day

// source is a block, and the file that it came from.
type source struct {
	path  string
	block *block
	clock clockRecord
}

// coverage is the files as one product on one machine sees them.
type coverage struct {
	machineCode string // Empty on a machine without an ID.
	directory   string // The standard directory, if the product reads it.
	release     release
	now         moment

	sources  []*source // The blocks of the product's vendor, for any machine.
	foreign  string    // The path of a file of another vendor.
	unusable []string  // What to tell about each file that is damaged or cannot be read.
}

// fileEntry is a license of a block, at the time of that block.
type fileEntry struct {
	*soldLicense
	source    *source
	time      int64
	isHere    bool // The block is for this machine.
	isAllowed bool // The license is for the product's version.
}

func (e *fileEntry) issued() int64     { return e.source.block.Issued }
func (e *fileEntry) quantity() int64   { return e.usable(e.time) }
func (e *fileEntry) paid() int64       { return e.Terms.at(e.time) }
func (e *fileEntry) paidUntil() int64  { return e.Terms.paidUntil(e.time) }
func (e *fileEntry) validUntil() int64 { return e.stopAfter(e.paidUntil()) }

// notice is what to tell the user about a license that the entry covers, or empty.
func (e *fileEntry) notice() string {
	stop := e.validUntil()
	switch trialEnd := e.trialEnd(e.time); {
	case stop == forever:
		return ""
	case e.paid() == 0:
		return graceText(e.Tag, stop, "the vendor")
	case trialEnd != forever:
		return trialText(e.Tag, trialEnd, e.time)
	case stop-e.time <= warnBefore:
		return "The license for " + e.Tag + " works until " + lastDay(stop) + " (UTC). Ask the vendor to renew it."
	}
	return ""
}

func (c *coverage) entries(tag string) (entries []*fileEntry) {
	for _, s := range c.sources {
		if license := s.block.license(tag); license != nil {
			entries = append(entries, &fileEntry{
				soldLicense: license,
				source:      s,
				time:        most(s.clock.Time, c.now.Wall),
				isHere:      s.block.isFor(c.machineCode),
				isAllowed:   license.Policy.allows(c.release),
			})
		}
	}
	return entries
}

// newestHere is nil if no block for this machine names the license.
func (c *coverage) newestHere(tag string) (newest *fileEntry) {
	for _, e := range c.entries(tag) {
		if e.isHere && (newest == nil || e.issued() >= newest.issued()) {
			newest = e
		}
	}
	return newest
}

// covering is the entry that gives this count for the longest time, or nil.
func (c *coverage) covering(tag string, count int64) (best *fileEntry) {
	isBetter := func(e *fileEntry) bool {
		if e.validUntil() != best.validUntil() {
			return e.validUntil() > best.validUntil()
		}
		return e.issued() >= best.issued()
	}
	for _, e := range c.entries(tag) {
		if e.isHere && e.isAllowed && e.quantity() >= count && (best == nil || isBetter(e)) {
			best = e
		}
	}
	return best
}

// available has the best entry of each license for this machine that has a quantity now.
func (c *coverage) available() (all []Availability) {
	for _, tag := range c.tags() {
		var best Availability
		for _, e := range c.entries(tag) {
			license := Availability{Tag: tag, Name: e.Name, Owned: e.quantity()}
			if e.isAllowed {
				license.Free = license.Owned
			}
			if e.isHere && (license.Free > best.Free || license.Free == best.Free && license.Owned >= best.Owned) {
				best = license
			}
		}
		if best.Owned > 0 {
			all = append(all, best)
		}
	}
	return all
}

func (c *coverage) tags() (tags []string) {
	for _, s := range c.sources {
		for _, license := range s.block.Licenses {
			tags = append(tags, license.Tag)
		}
	}
	return union(tags)
}

// line is the status of a license that a checkout has taken from a file, and the entry that it comes from.
func (c *coverage) line(tag string, count int64) (License, *fileEntry) {
	line := License{Attributes: map[string]string{}}
	e := c.covering(tag, count)
	if e != nil {
		line.Count = count
		line.InCompliance = count <= e.paid()
		for name, text := range e.Policy.Attributes {
			line.Attributes[name] = text
		}
	} else {
		// There is one, because the block that once covered the license is kept.
		e = c.newestHere(tag)
		line.Stopped = ReasonExpired
		if !e.isAllowed {
			line.Stopped = ReasonVersionNotAllowed
		}
	}
	line.Name = e.Name
	line.PaidUntil = endDate(e.paidUntil())
	line.ValidUntil = endDate(e.validUntil())
	return line, e
}

// addTo adds the licenses that a checkout has taken from files to the status of what it has from its server.
func (c *coverage) addTo(status *Status, taken counts) {
	// A directory can still have the same license from a server.
	for tag := range taken {
		delete(status.Licenses, tag)
	}
	hasOnlyFiles := status.Instance == "" && len(status.Licenses) == 0
	hasAny := false
	isPaid := true
	for i, tag := range taken.sortedTags() {
		line, e := c.line(tag, taken[tag])
		status.Licenses[tag] = line
		hasAny = hasAny || line.Count > 0
		isPaid = isPaid && line.InCompliance
		if hasOnlyFiles && i == 0 {
			status.Account = e.source.block.Customer
			status.Now = date(e.time)
		}
	}
	switch {
	case !hasOnlyFiles:
	case !hasAny:
		status.State = Expired
	case !isPaid:
		status.State = OutOfCompliance
	default:
		status.State = Authorized
	}
}
