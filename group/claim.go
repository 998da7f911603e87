package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"example.com/jlq/internal/storage/erasure"
	"example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/rotation"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/reader"
)

// claim is a partition that a member or an operator holds for the group. Its lock is the right to
// deliver records. Its generation, a counter in the offsets file that each new holder increments,
// is the right to commit.
type claim struct {
	g       *Group
	number  int         // the partition's number
	key     string      // the partition's key in the offsets file
	path    string      // the partition's path, for error messages
	log     *reader.Log // the partition; reads through it compare no checksums
	ownLog  bool        // closing the claim closes log
	lock    store.Lock  // nil with Options.NoCommit
	expires bool        // the lock is a lease; cached to save a call for each record
	gen     uint64      // the generation; 0 until it is taken
	lastGen uint64      // the generation of the member's previous claim of the partition, or 0

	// ordered means that no record may pass an unfinished one. Another member can make the group ordered at any time,
	// so the flag can be set while the claim delivers. It is never cleared.
	ordered atomic.Bool

	id    position.ID       // the ID of the log when it was claimed
	began position.Position // where delivery began

	// These fields serve a plain file, which another program may rotate by renaming it and starting a new one. A claim
	// reads one file, and stays with it even after a rename.
	walker      *rotation.Walker  // finds the file that follows
	file        *rotation.File    // the file that log reads; nil for other kinds of log
	rotated     bool              // the file was already rotated when it was claimed
	fileState   offsets.PlainFile // the file's state in the offsets file; Member.commitMu guards changes
	missed      error             // describes records that may have been missed, until it is reported
	skippedFile bool              // the file of the committed offset is gone, and file is a later one

	next     uint64 // the offset at which delivery begins
	logEnd   uint64 // the offset at which the log ended when it was claimed
	attempts int    // the number of consumer crashes with the record at next in flight; Member.commitMu guards changes
	crashed  bool   // the previous holder crashed with records in flight

	// floating means that the group is new, and starts at whichever record is the oldest when it first reads.
	// backlog then holds the offsets that the log had when it was claimed. Records of backlog that are trimmed
	// before the first read are not reported as lost.
	floating bool
	backlog  reader.Span

	// These fields repeat what the offsets file has for this partition: the committed offset, the hash of the
	// record before it, the later acks and nacks, the suspects of a crash, and the Held flag, which says that records
	// are in flight. Member.commitMu guards them.
	committed uint64
	check     string
	progress  offsets.Progress
	suspects  offsets.Suspects
	heldFlag  bool

	// Member.commitMu also guards these.
	// confirmedAt is the value of the counter Committer.Loads when a commit last checked that the log was not restored
	// from a backup.
	confirmedAt uint64
	abandoned   bool // the log was replaced or restored, so nothing more is committed

	erasedBefore *erasure.List // the erasures that were finished when the claim began

	// mayDeliver means that the offsets file has the Held flag and no commit is about to clear it,
	// so records may be delivered without writing that file first.
	mayDeliver atomic.Bool
}

func (g *Group) newClaim(number int) *claim {
	return &claim{g: g, number: number, key: g.src.key(number), path: g.src.log(number).String()}
}

// claimResult is the outcome of preparing a locked claim for delivery. The claim may deliver if err
// is nil. lost is set if unconsumed records were trimmed.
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

// activate prepares locked claims for delivery. It finds the offset at which each one resumes, and increments its
// generation, the counter that a commit must match. One replacement of the offsets file serves all claims. Their
// locks keep other processes from moving the committed offsets meanwhile.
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
			out[i].lost, out[i].err = c.begin(ctx, e, g.deliversInOrder(&file))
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
			// Every claim has failed with its own error. Returning any error here only skips the write of the
			// file.
			return ErrNotRegistered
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

// registered returns the partition's entry in the offsets file, whichever holder wrote it, or [ErrNotRegistered].
func (c *claim) registered(file offsets.File) (offsets.Entry, error) {
	e, ok := file.Lookup(c.g.name, c.key)
	if !ok {
		return e, fmt.Errorf("%w: %s", ErrNotRegistered, c.g.name)
	}
	return e, nil
}

// validate checks that the committed offset in e still applies to the log, and sets where delivery
// resumes. It returns a LostError if unconsumed records were trimmed.
func (c *claim) validate(ctx context.Context, e offsets.Entry) (*LostError, error) {
	now, err := stateOf(ctx, c.log)
	if err != nil {
		return nil, err
	}
	start, next := now.Start, now.Next
	c.logEnd = next
	if e.Next > next && c.inCopy() {
		c.next = next
		return nil, nil
	}
	if c.floating && e.Gen == 0 && e.Next <= next {
		e.Next = max(e.Next, start)
		c.backlog = reader.Span{From: e.Next, To: next}
	}
	if err := c.noteErasures(); err != nil {
		return nil, err
	}
	lost, err := c.adopt(e, now)
	if t, ok := errors.AsType[*truncatedError](err); ok && !t.replaced && c.file == nil && c.g.src.loc.Can(store.Segments) {
		t.advice = c.adviseOffset(ctx, e.Position(), now)
	}
	return lost, err
}

// adopt makes the claim resume at the committed offset in e, with its later acks and nacks. now is
// the state of the log. It fails with a [*truncatedError] if the log was replaced or rewritten
// since the commit, and returns a LostError if unconsumed records were trimmed.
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
	return &LostError{group: c.g.name, path: c.path, Partition: c.number, From: e.Next, To: c.next}, nil
}

// restore adopts the acks and nacks that e has above the committed offset, if the log still holds
// the records that they describe. Otherwise new records at the same offsets would be skipped.
func (c *claim) restore(e offsets.Entry, now position.State) error {
	p := e.Progress.From(c.next)
	if p.End() == 0 {
		return nil
	}
	result, err := c.compare(p.Position(e.Log), now)
	if err != nil {
		return err
	}
	// Drop the acks and nacks unless the hash of the last record that they cover is known to match, or an erasure
	// has changed it. Delivering records twice is safer than skipping new ones.
	if result.Diverged() || result.Now.Check != p.Check && !result.Now.Erased {
		c.g.opts.Logger.Warn("the log was truncated or rewritten after the committed offset; all records from that offset will be delivered again",
			"path", c.path, "group", c.g.name, "committed", c.next)
		return nil
	}
	p.Check = result.Now.Check
	c.progress = p
	return nil
}

// takeGeneration increments the partition's generation in f, the counter that a commit must match, so that earlier
// holders can no longer commit. It counts a failed delivery attempt if the previous holder crashed with records in
// flight. next is the committed offset that was validated, which must not have changed.
func (c *claim) takeGeneration(f *offsets.File, next uint64) error {
	e, err := c.registered(*f)
	if err != nil {
		return err
	}
	if e.Next != next {
		// The claim's lock does not exclude jlq mirror, which copies offsets from another log into this file.
		return fmt.Errorf("%w: group %s, partition %d: the offset moved while the partition was claimed", ErrFenced, c.g.name, c.number)
	}
	if c.skippedFile {
		e = offsets.Entry{Gen: e.Gen}
	}
	if c.followsHole(e) {
		e.Check = ""
	}
	if c.erasedBefore.Changes(e.Next-1, e.Next) {
		e.Check = c.began.Check // the old hash could confirm a guess of the erased record
	}
	own := c.lastGen != 0 && e.Gen == c.lastGen // the member is alive, but could not store its release
	e.Gen++
	e.Log = c.id
	e.Progress = c.progress // drops acks and nacks of records that the log no longer has
	c.identify(&e)
	e.SuspectNext()
	c.crashed = e.Held && !e.Leases && !own
	if c.crashed {
		e.CountCrash()
	}
	e.Held, e.Leases = false, c.g.opts.leases
	c.suspects = e.Suspects
	f.Set(c.g.name, c.key, e)
	c.gen, c.committed, c.check, c.attempts = e.Gen, e.Next, e.Check, e.Attempts
	if c.next != c.committed {
		c.attempts = 0 // the counted crashes concern the record at the committed offset, which was trimmed
	}
	return nil
}

// entry returns the partition's entry in the offsets file. It returns [ErrFenced] if another holder or a reset has
// taken over the partition since this claim began.
func (c *claim) entry(f offsets.Entries) (offsets.Entry, error) {
	e, ok := f.Lookup(c.g.name, c.key)
	if !ok || e.Gen != c.gen {
		return e, fmt.Errorf("%w: group %s, partition %d: generation %d was superseded by %d", ErrFenced, c.g.name, c.number, c.gen, e.Gen)
	}
	if e.Log != "" && e.Log != c.id {
		// The log was replaced. Generations start again in a new log, so the numbers matched only by chance.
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
