package notice

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/jlq/internal/base/human"
)

// remembered is how many of the latest problems a [Collector] is sure to recognize.
const remembered = 4096

// repeatAfter is when a problem counts as new again. It may have been repaired and have recurred.
const repeatAfter = 10 * time.Minute

// Collector decides which notices to show. Its memory is bounded: it forgets the oldest problems,
// so it may show one again. The zero value is ready for use, also concurrently.
type Collector struct {
	Gaps Gaps // has seen every notice, shown or not

	mu            sync.Mutex
	recent, older map[problem]time.Time // when each problem was shown; when recent is full, it becomes the new older
	kinds         []kind                // the counts for each kind of notice, in order of first arrival
}

// problem identifies what a notice is about. Notices with equal problems are repeats.
type problem struct {
	code     Code
	log      string
	from, to uint64
	text     string // the message, set only if the notice has no offsets to identify it
}

// kind counts the notices that share a limit.
type kind struct {
	code           Code
	affectsResult  bool
	shown, omitted int
}

// Add reports whether n is new.
func (c *Collector) Add(n *Notice) bool { return c.AddUpTo(n, 0) }

// AddUpTo is like Add, but leaves n out if limit notices of its kind were shown. Each kind has
// its own count, so no problem can hide one of another kind. A limit of 0 means none.
func (c *Collector) AddUpTo(n *Notice, limit int) bool {
	c.Gaps.Add(n)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !n.Code.recurs() && c.remember(n) {
		return false
	}
	i := slices.IndexFunc(c.kinds, func(k kind) bool { return k.code == n.Code && k.affectsResult == n.AffectsResult })
	if i < 0 {
		i = len(c.kinds)
		c.kinds = append(c.kinds, kind{code: n.Code, affectsResult: n.AffectsResult})
	}
	k := &c.kinds[i]
	if limit > 0 && k.shown >= limit {
		k.omitted++
		return false
	}
	k.shown++
	return true
}

// remember notes the problem of n, and reports whether it was known. The caller holds c.mu.
func (c *Collector) remember(n *Notice) bool {
	p := problem{code: n.Code, log: n.Log, from: n.From, to: n.To}
	if n.From == n.To {
		p.text = n.Error()
	}
	shown := cmp.Or(c.recent[p], c.older[p])
	known := !shown.IsZero() && time.Since(shown) < repeatAfter
	if !known {
		shown = time.Now()
	}
	if c.recent == nil || len(c.recent) == remembered {
		c.older = c.recent
		c.recent = map[problem]time.Time{}
	}
	c.recent[p] = shown
	return known
}

// Affected reports whether any notice so far, shown or not, affects the result.
func (c *Collector) Affected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.kinds, func(k kind) bool { return k.affectsResult })
}

// Damaged reports whether any notice so far, shown or not, is about damage that affects the result.
func (c *Collector) Damaged() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.kinds, func(k kind) bool { return k.affectsResult && IsDamage(k.code) })
}

// Omission is the notices of one kind that a limit has left out.
type Omission struct {
	Code          Code
	AffectsResult bool
	Count         int
}

// String describes the omission for a user.
func (o Omission) String() string {
	return fmt.Sprintf("left out %s of the kind %s", human.Count(o.Count, "more warning"), o.Code)
}

// Omitted returns what [Collector.AddUpTo] has left out.
func (c *Collector) Omitted() []Omission {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []Omission
	for _, k := range c.kinds {
		if k.omitted > 0 {
			all = append(all, Omission{k.code, k.affectsResult, k.omitted})
		}
	}
	return all
}
