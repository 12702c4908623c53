package licraft

// Several versions of a product can share a directory. Each license is judged by the version of a process that claims it.

import "fmt"

// release is what a product tells about its build.
type release struct{ Version, Date string }

func (a *Agent) release() release { return release{a.config.SoftwareVersion, a.config.ReleaseDate} }

// sharedRelease is that of the product. A second process with another version must not cost the first its licenses.
func (a *Agent) sharedRelease() release {
	if len(a.others) > 0 && a.state.Release != (release{}) {
		return a.state.Release
	}
	return a.release()
}

// addReleases names the versions by which the server must judge licenses, where they differ from that of the product.
func (a *Agent) addReleases(p object, licenses counts) {
	releases := object{}
	for tag := range licenses {
		if best, found := a.bestRelease(tag); found && best != a.sharedRelease() {
			entry := object{"software_version": best.Version}
			entry.optional("release_date", best.Date)
			releases[tag] = entry
		}
	}
	if len(releases) > 0 {
		p["releases"] = releases
	}
}

// bestRelease chooses among the processes that claim a license. One that may run is enough, because the proof stops the
// others.
func (a *Agent) bestRelease(tag string) (best release, found bool) {
	isAllowed := func(r release) bool {
		proof := a.state.proofs[tag]
		return proof == nil || proof.Policy.allows(r)
	}
	isBetter := func(r release) bool {
		if isAllowed(r) != isAllowed(best) {
			return isAllowed(r)
		}
		return r.Date < best.Date
	}
	for _, one := range a.allClaims() {
		if one.Release != nil && one.Licenses.has(tag) && (!found || isBetter(*one.Release)) {
			best, found = *one.Release, true
		}
	}
	return best, found
}

// maintenanceDenial is empty unless the end of the maintenance keeps this process from a license that the product
// holds or inherits. The server uses the same words.
func (a *Agent) maintenanceDenial(tag string) string {
	var proofs []*proof
	for _, job := range a.providers() {
		proofs = append(proofs, job.response.proofs[tag])
	}
	for _, p := range append(proofs, a.state.proofs[tag]) {
		if p == nil {
			continue
		}
		if text := p.Policy.maintenanceText(tag, a.config.ReleaseDate); text != "" {
			return text
		}
	}
	return ""
}

// maintenanceText is empty unless the maintenance has ended before this release date.
func (p *policy) maintenanceText(tag, released string) string {
	if p.MaintenanceUntil == "" || released <= p.MaintenanceUntil {
		return ""
	}
	const format = `This version was released on %s, but the maintenance of "%s" ended on %s; ` +
		"use an older version, or renew the maintenance."
	return fmt.Sprintf(format, released, tag, p.MaintenanceUntil)
}
