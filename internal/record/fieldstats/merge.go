package fieldstats

import (
	"bytes"
	"slices"
)

// merge adds the statistics of m, excluding its descendants.
func (n *node) merge(m *node) {
	n.records += m.records
	n.values += m.values
	for t := range n.types {
		n.types[t] += m.types[t]
	}
	n.untimed = n.untimed || m.untimed
	if m.arrays {
		n.length(m.shortest)
		n.longest = max(n.longest, m.longest)
	}
	for _, e := range []extreme{m.least, m.most} {
		if e.raw != nil {
			n.number(e.raw)
		}
	}
	for _, e := range []extreme{m.first, m.final} {
		if e.raw != nil {
			n.between(e.raw, e.cut)
		}
	}
	for _, e := range []timeBound{m.early, m.late} {
		if e.raw != nil {
			n.timeBound(e.raw, e.at)
		}
	}
	for _, c := range m.common {
		if i := slices.IndexFunc(n.common, func(have counted) bool { return bytes.Equal(have.raw, c.raw) }); i >= 0 {
			n.common[i].count += c.count
		} else {
			n.count(c.raw, c.count)
		}
	}
	if m.many && !n.many {
		n.startSketch()
	}
	for _, h := range m.sketch {
		n.sketch.add(h)
	}
}
