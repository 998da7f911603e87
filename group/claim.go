package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// claim is a partition that is held for the group. Its lock is the right to deliver, and its
// generation is the right to commit.
type claim struct {
	g       *Group
	number  int
	key     string
	path    string      // for messages
	log     *reader.Log // compares no checksums; see Group.forDelivery
	ownLog  bool
	lock    store.Lock // nil with Options.NoCommit
	expires bool       // caches lock.Expires, which saves a call per record
	gen     uint64

	id    position.ID       // of the log when it was claimed
	began position.Position // where delivery began

	// For a plain file, log reads only file, even after a rotation.
	walker      *rotation.Walker
	file        *rotation.File    // that of walker
	rotated     bool              // it already had another name when it was claimed
	fileState   offsets.PlainFile // from the entry; Member.commitMu guards changes
	missed      error             // records that may have been missed, until they are reported
	skippedFile bool              // the file of the stored entry is gone, and file is a later one

	// Delivery begins at next. attempts counts the consumer crashes with that record in
	// flight. suspect means that a record in flight may have crashed an earlier holder,
	// so those records are delivered and committed one at a time.
	next     uint64
	attempts int
	suspect  bool

	// floating is the result of Group.floats. backlog is then the records that the log held at
	// the claim. Until the first is read, the group loses nothing if they are trimmed.
	floating bool
	backlog  reader.Span

	// These fields mirror the claim's entry in the offsets file; marked is its
	// Held. Member.commitMu guards them.
	committed uint64
	check     string
	progress  offsets.Progress
	marked    bool

	// Member.commitMu also guards these.
	confirmedAt uint64 // the committer's Loads when a commit last called confirm
	abandoned   bool   // see Member.leaveHistory

	// held means that the offsets file has the Held mark, so records may be delivered.
	// See Member.hold.
	held atomic.Bool
}

func (g *Group) newClaim(number int) *claim {
	return &claim{g: g, number: number, key: g.src.key(number), path: g.src.log(number).String()}
}

// claimResult is the outcome of activating a locked claim. The claim may deliver if err is
// nil. lost is set if unconsumed records were trimmed.
type claimResult struct {
	*claim
	lost *LostError
	err  error
}

// acquire takes the claim's lock for a member, or for an operator if id is "". If the
// partition has another holder, the error matches fs.ErrExist.
func (c *claim) acquire(id string) (err error) {
	c.lock, err = c.g.holderFile(c.number).Lock(store.Claim, c.g.opts.Mode, []byte(id+"\n"))
	if err == nil {
		c.expires = c.lock.Expires()
	}
	return err
}

// expired reports whether the claim's lease has run out, so that another member may be
// delivering the same records.
func (c *claim) expired() bool { return c.expires && !c.lock.Held() }

func (c *claim) openLog() (err error) {
	c.log, c.ownLog, err = c.g.src.open(c.number, &c.g.opts)
	return err
}

// activate finds where each locked claim resumes, and takes its generation. One replacement
// of the offsets file serves all claims. Their locks keep other processes from moving the
// committed offsets meanwhile.
func (g *Group) activate(ctx context.Context, claims []*claim) []claimResult {
	out := make([]claimResult, len(claims))
	file, err := g.readOffsets()
	for i, c := range claims {
		out[i] = claimResult{claim: c, err: err}
		if err != nil {
			continue
		}
		var e offsets.Entry
		e, out[i].err = c.registered(file)
		if out[i].err == nil {
			out[i].lost, out[i].err = c.resume(ctx, e)
		}
	}

	// Durably increment each generation. After that, commits of the previous holder are rejected.
	good := func(b claimResult) bool { return b.err == nil }
	if !slices.ContainsFunc(out, good) {
		return out
	}
	err = g.updateOffsets(func(f *offsets.File) error {
		for i := range out {
			if b := &out[i]; b.err == nil {
				b.err = b.takeGeneration(f, file.Groups[g.name][b.key].Next)
			}
		}
		if !slices.ContainsFunc(out, good) {
			return ErrNotRegistered // each claim has its own error; leave the file unchanged
		}
		return nil
	})
	for i := range out {
		if b := &out[i]; b.err == nil {
			b.err = err
		}
	}
	return out
}

// registered returns the claim's entry in any generation, or [ErrNotRegistered].
func (c *claim) registered(file offsets.File) (offsets.Entry, error) {
	e, ok := file.Lookup(c.g.name, c.key)
	if !ok {
		return e, fmt.Errorf("%w: %s", ErrNotRegistered, c.g.name)
	}
	return e, nil
}

// validate checks an entry against the log and sets where delivery resumes.
func (c *claim) validate(ctx context.Context, e offsets.Entry) (*LostError, error) {
	now, err := stateOf(ctx, c.log)
	if err != nil {
		return nil, err
	}
	start, next := now.Start, now.Next
	if e.Next > next && c.inCopy() {
		c.next = next
		return nil, nil
	}
	if c.floating && e.Gen == 0 && e.Next <= next {
		e.Next = max(e.Next, start)
		c.backlog = reader.Span{From: e.Next, To: next}
	}
	lost, err := c.adopt(e, now)
	if t, ok := errors.AsType[*TruncatedError](err); ok && !t.replaced && e.Next <= next && c.file == nil && c.g.src.loc.Can(store.Segments) {
		// Only the operator can tell an edit of the last consumed record from another history.
		return nil, fmt.Errorf("%w; if that record was only edited, restore the file, or run 'jlq repair %s' and reset the group to offset %d",
			err, human.ShellPath(c.path), e.Next)
	}
	return lost, err
}

// adopt takes the position and the progress of an entry, unless they belong to another history.
func (c *claim) adopt(e offsets.Entry, now position.State) (*LostError, error) {
	result, err := c.compare(e.Position(), now)
	if err = cmp.Or(err, c.diverged(result)); err != nil {
		return nil, err
	}
	c.began = result.At()
	c.id, c.next = c.began.Log, c.began.Offset
	if err := c.restore(e, now); err != nil || result.Verdict != position.Trimmed {
		return nil, err
	}
	return &LostError{Group: c.g.name, Path: c.path, Partition: c.number, From: e.Next, To: c.next}, nil
}

// takeGeneration increments the generation of the entry, whose offset was validated at next.
func (c *claim) takeGeneration(f *offsets.File, next uint64) error {
	e, err := c.registered(*f)
	if err != nil {
		return err
	}
	if e.Next != next { // a mirror takes no claim
		return fmt.Errorf("%w: group %s, partition %d: the offset moved while the partition was claimed", ErrFenced, c.g.name, c.number)
	}
	if c.skippedFile {
		e = offsets.Entry{Gen: e.Gen}
	}
	if c.followsHole(e) {
		e.Check = ""
	}
	e.Gen++
	e.Log = c.id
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
		c.attempts = 0 // they belong to a record that was trimmed
	}
	return nil
}

// entry returns the claim's entry, or [ErrFenced] if its generation was superseded.
func (c *claim) entry(f offsets.Entries) (offsets.Entry, error) {
	e, ok := f.Lookup(c.g.name, c.key)
	if !ok || e.Gen != c.gen {
		return e, fmt.Errorf("%w: group %s, partition %d: generation %d was superseded by %d", ErrFenced, c.g.name, c.number, c.gen, e.Gen)
	}
	if e.Log != "" && e.Log != c.id { // a new log counts its generations from the start
		return e, fmt.Errorf("%w: group %s, partition %d: the offsets now belong to another log", ErrFenced, c.g.name, c.number)
	}
	return e, nil
}

// holder returns the live member that holds a partition. The PID is zero if it is unknown.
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
		err = errors.Join(err, c.walker.Close())
	}
	return err
}
