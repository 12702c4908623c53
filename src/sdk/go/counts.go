package licraft

import "sort"

// counts is a set of licenses: numbers above 0, by tag. No method changes its receiver.
type counts map[string]int64

func (c counts) filter(keeps func(tag string) bool) counts {
	kept := counts{}
	for tag, count := range c {
		if count > 0 && keeps(tag) {
			kept[tag] = count
		}
	}
	return kept
}

func (c counts) has(tag string) bool { return c[tag] > 0 }

// union has the higher count of each license.
func (c counts) union(other counts) counts {
	higher := c.filter(c.has)
	for tag, count := range other.filter(other.has) {
		higher[tag] = most(count, c[tag])
	}
	return higher
}

// intersection has the lower count of each license.
func (c counts) intersection(other counts) counts {
	lower := c.filter(other.has)
	for tag, count := range lower {
		lower[tag] = least(count, other[tag])
	}
	return lower
}

// missing returns the licenses of which held has too few.
func (c counts) missing(held counts) counts {
	return c.filter(func(tag string) bool { return held[tag] < c[tag] })
}

func (c counts) covers(other counts) bool { return len(other.missing(c)) == 0 }

func (c counts) equals(other counts) bool { return c.covers(other) && other.covers(c) }

func (c counts) sortedTags() (tags []string) {
	for tag := range c {
		tags = append(tags, tag)
	}
	sort.Strings(tags)
	return tags
}
