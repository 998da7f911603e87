package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// claim is one partition that is held for the group. The lock of its directory
// is its right to deliver; its generation is its right to commit.
type claim struct {
	g       *Group
	number  int
	key     string
	path    string // for messages
	log     *reader.Log
	ownLog  bool
	lock    store.Lock // nil with Options.NoCommit
	expires bool       // caches lock.Expires, which saves a call per record
	gen     uint64

	// For a plain file, log reads only file, even after a rotation.
	file    *rotation.File
	rotated bool              // it already had another name when it was claimed
	place   offsets.PlainFile // from the entry; Member.saving guards changes
	missed  error             // records may have been missed before file
	moved   bool              // the file of the stored entry is gone, and file is a later one

	// next is where delivery begins. Attempts of the record there ended with
	// the death of their consumer; where suspect is set, the last holder died
	// with records in its hands, one of which may be why: they are to be
	// delivered one at a time, each committed before the next, for as long as
	// that may be so.
	next     uint64
	attempts int
	suspect  bool

	// These fields mirror the claim's entry in the offsets file; marked is its
	// Held. Member.saving guards them.
	committed uint64
	check     string
	progress  offsets.Progress
	marked    bool

	// held: records may be in flight, and the offsets file says so. See
	// Member.hold.
	held atomic.Bool
}

func (g *Group) newClaim(number int) *claim {
	return &claim{g: g, number: number, key: g.src.key(number), path: g.src.log(number).String()}
}

// begun is what came of a claim that was locked: it may deliver, or err says why
// not. lost is not nil where records were dropped that the group had not
// consumed.
type begun struct {
	*claim
	lost *LostError
	err  error
}

// acquire takes the claim's lock for a member, or for an operator if id is "". If the
// partition has another holder, the error matches fs.ErrExist.
func (c *claim) acquire(id string) (err error) {
	if c.lock, err = c.g.holderFile(c.number).Lock(store.Claim, c.g.opts.Mode, []byte(id+"\n")); err == nil {
		c.expires = c.lock.Expires()
	}
	return err
}

// expired reports whether the claim's lease has run out, so that another member may be
// delivering the same records.
func (c *claim) expired() bool { return c.expires && !c.lock.Held() }

// openLog opens the partition for reading.
func (c *claim) openLog() (err error) {
	c.log, c.ownLog, err = c.g.src.open(c.number, &c.g.opts)
	return err
}

// begin finds out where claims go on that are locked, and makes their
// generations durable, in one replacement of the offsets file however many they
// are. Their locks keep others from moving what is committed meanwhile.
func (g *Group) begin(ctx context.Context, claims []*claim) []begun {
	out := make([]begun, len(claims))
	file, err := g.read()
	for i, c := range claims {
		out[i] = begun{claim: c, err: err}
		if err == nil {
			out[i].lost, out[i].err = c.find(ctx, file)
		}
	}
	g.raise(out)
	return out
}

// find opens the partition and finds out where to go on.
func (c *claim) find(ctx context.Context, file offsets.File) (*LostError, error) {
	e, err := c.registered(file)
	if err != nil {
		return nil, err
	}
	return c.resume(ctx, e)
}

// registered is the entry of the claim's partition.
func (c *claim) registered(file offsets.File) (offsets.Entry, error) {
	e, ok := file.Lookup(c.g.name, c.key)
	if !ok {
		return e, fmt.Errorf("%w: %s", ErrNotRegistered, c.g.name)
	}
	return e, nil
}

// compare validates an entry against the log and sets where delivery resumes.
func (c *claim) compare(ctx context.Context, e offsets.Entry) (*LostError, error) {
	start, next, err := c.log.Bounds(ctx)
	if err != nil {
		return nil, err
	}
	if e.Next > next && c.inCopy() {
		c.next = next
		return nil, nil
	}
	lost, err := c.compareOffset(e, start, next)
	if err != nil {
		return nil, err
	}
	return lost, c.restore(e.Progress, next)
}

// compareOffset validates the committed offset against a log that holds
// [start, next).
func (c *claim) compareOffset(e offsets.Entry, start, next uint64) (*LostError, error) {
	truncated := c.truncated(e.Next, next)
	if e.Next > next {
		return nil, truncated
	}
	c.next = e.Next
	if e.Next < start {
		c.next = start
		return &LostError{Group: c.g.name, Path: c.path, Partition: c.number, From: e.Next, To: start}, nil
	}
	if e.Check == "" || e.Next <= start {
		return nil, nil
	}
	check, err := checkBefore(c.log, e.Next)
	if err == nil && check != "" && check != e.Check {
		err = truncated
	}
	return nil, err
}

// raise takes the next generation of each claim, durably: a commit of whoever
// had the last one is refused from here on.
func (g *Group) raise(all []begun) {
	good := func(b begun) bool { return b.err == nil }
	if !slices.ContainsFunc(all, good) {
		return
	}
	err := g.update(func(f *offsets.File) error {
		for i := range all {
			if b := &all[i]; b.err == nil {
				b.err = b.raise(f)
			}
		}
		if !slices.ContainsFunc(all, good) {
			return ErrNotRegistered // each of them says so; nothing is replaced
		}
		return nil
	})
	for i := range all {
		if b := &all[i]; b.err == nil {
			b.err = err
		}
	}
}

func (c *claim) raise(f *offsets.File) error {
	e, err := c.registered(*f)
	if err != nil {
		return err
	}
	if c.moved {
		e = offsets.Entry{Gen: e.Gen}
	}
	e.Gen++
	e.Progress = c.progress // without what restore rejected
	c.identify(&e)
	c.suspect = e.Held || e.Attempts > 0
	if e.Held {
		e.Held = false
		e.Attempts++
	}
	f.Set(c.g.name, c.key, e)
	c.gen, c.committed, c.check, c.attempts = e.Gen, e.Next, e.Check, e.Attempts
	if c.next != c.committed {
		c.attempts = 0 // they were those of a record that is gone
	}
	return nil
}

// entry is that of the claim, or [ErrFenced] where it is another's now.
func (c *claim) entry(f *offsets.File) (offsets.Entry, error) {
	e, ok := f.Lookup(c.g.name, c.key)
	if !ok || e.Gen != c.gen {
		return e, fmt.Errorf("%w: group %s, partition %d: generation %d was superseded by %d", ErrFenced, c.g.name, c.number, c.gen, e.Gen)
	}
	return e, nil
}

// holder is the member, among those that live, that has partition number. A
// zero PID says that it is not known.
func (g *Group) holder(number int, members []MemberInfo) MemberInfo {
	if len(members) == 0 {
		return MemberInfo{}
	}
	data, err := g.holderFile(number).Read(maxMemberBytes)
	if err != nil {
		return MemberInfo{}
	}
	id := strings.TrimSpace(string(data))
	for _, m := range members {
		if m.ID == id {
			return m
		}
	}
	return MemberInfo{}
}

// close releases the partition. A member stops delivery and commits first, because the
// next holder begins at the committed offset.
func (c *claim) close() (err error) {
	if c.lock != nil {
		err = c.lock.Close()
	}
	return errors.Join(err, c.closeLog())
}

func (c *claim) closeLog() (err error) {
	if c.log != nil && c.ownLog {
		err = c.log.Close()
	}
	if c.file != nil {
		err = errors.Join(err, c.file.Close())
	}
	return err
}
