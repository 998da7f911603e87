package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/base/shortage"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
)

const (
	// maxLogs is the number of logs that Options.All copies or checks at once, unless Options.Follow is set. Across all
	// of those logs, at most maxCopying partitions are worked on at once.
	maxLogs = 8

	// maxFollowing is the most partitions that Options.All follows at once. Each stays open and
	// needs up to about filesPerPartition file descriptors.
	maxFollowing      = 1024
	filesPerPartition = 16

	// retryLog is how long a copy with Options.Follow waits before it tries a failed log again.
	retryLog = 10 * time.Second
)

// logJob returns the job that copies or checks one log of a directory, cluster or bucket. Its progress is added to the
// totals of j.
func (j *job) logJob(e entry) *job {
	c := j.child(j.from.Join(e.name), j.to.Join(e.copy))
	var last Result
	c.Progress = func(r Result) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.result.Records += r.Records - last.Records
		j.result.Bytes += r.Bytes - last.Bytes
		j.result.Behind += r.Behind - last.Behind
		if j.Progress != nil && r.Records > last.Records {
			j.Progress(j.result)
		}
		last = r
	}
	if j.Checking != nil {
		c.Checking = j.pass()
	}
	return c
}

// done passes the outcome of copying the log e to Options.LogDone. If err is nil, it also counts the log in j.result.
func (j *job) done(e entry, r Result, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err == nil {
		j.result.Logs++
		j.result.Groups += r.Groups
		j.result.Erased += r.Erased
	}
	if j.LogDone != nil {
		j.LogDone(j.from.Join(e.name).String(), j.to.Join(e.copy).String(), r, err)
	}
}

// copyEntry copies the log e by running its job c, and adds the result to the totals of j.
func (j *job) copyEntry(ctx context.Context, e entry, c *job) error {
	if e.err != nil {
		return e.err
	}
	if dest, ok := c.to.backend.(directory); ok {
		if err := j.addParents(e.copy); err != nil {
			return err
		}
		if err := dest.refuseStalePlain(); err != nil {
			return err
		}
	}
	err := c.copyLog(ctx)
	c.Progress(c.result)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.result.DeadLetters += c.result.DeadLetters
	return err
}

// outage returns an error if err came from the failure of a whole cluster or bucket, which it tests by listing both
// sides. The caller should then stop, because each further log would wait for the timeout.
func (j *job) outage(err error) error {
	if !errors.Is(err, store.ErrUnavailable) {
		return nil
	}
	_, fromErr := j.from.List()
	_, toErr := j.to.List()
	return cmp.Or(fromErr, ignore(toErr, fs.ErrNotExist))
}

// eachLog calls do for every log of the source, and joins the errors.
func (j *job) eachLog(parent context.Context, logs []entry, do func(context.Context, int) error) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	errs := make([]error, len(logs))
	slots := make(chan struct{}, maxLogs)
	var running sync.WaitGroup
	for i, e := range logs {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			err := do(ctx, i)
			if err == nil || ctx.Err() != nil {
				return
			}
			errs[i] = notice.WithPath(j.from.Join(e.name).String(), err)
			if j.outage(err) != nil {
				cancel()
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		errs = append(errs, errors.New("the remaining logs were left out, because the source or destination is unavailable"))
	}
	return cmp.Or(context.Cause(parent), errors.Join(errs...))
}

// errNoLogs returns the error for a source without logs. An empty source counts as a failure, because it may be a disk
// that is not mounted.
func (j *job) errNoLogs() error { return fmt.Errorf("%s: no logs were found", j.from) }

// copyAll copies every log of the source.
func (j *job) copyAll(ctx context.Context) error {
	if err := j.checkDirs(); err != nil {
		return err
	}
	logs, err := j.list()
	if err != nil {
		return err
	}
	if len(logs) == 0 {
		if !j.Follow {
			return j.errNoLogs()
		}
		j.Logger.Info("waiting for the first log", "path", j.from.String())
	}
	if dest, ok := j.to.backend.(directory); ok {
		if err := dest.addRoot(); err != nil {
			return err
		}
		if err := j.markNested(); err != nil {
			return err
		}
	}
	if j.Follow {
		return j.followAll(ctx)
	}
	return j.eachLog(ctx, logs, func(ctx context.Context, i int) error {
		c := j.logJob(logs[i])
		err := j.copyEntry(ctx, logs[i], c)
		if err == nil || ctx.Err() == nil {
			j.done(logs[i], c.result, err)
		}
		return err
	})
}

// follower is the state of one log while all logs of a source are followed. If they have too many
// partitions to keep open, they take turns, and a turn ends when its log has caught up.
type follower struct {
	entry
	result  Result    // totals of the finished turns
	failure error     // error of the last turn; nil once the log has caught up again
	due     time.Time // earliest time of the next turn

	// These fields describe the current turn. job is nil between turns.
	job        *job
	partitions int
	stop       context.CancelFunc
	ended      chan error
}

// followAll follows every log, including new ones, until ctx ends or a backend is unavailable.
func (j *job) followAll(ctx context.Context) error {
	followers := map[string]*follower{}
	free := cmp.Or(j.following, min(maxFollowing, max(1, cmp.Or(vfs.OpenLimit(), maxFollowing*filesPerPartition)/filesPerPartition-maxCopying)))
	limit := free
	// finish ends a turn, a period of copying one log, that returned err. Logs take turns if not all can stay open.
	finish := func(f *follower, err error) {
		f.stop()
		r := f.job.result
		// Remove this log's share from the job's count of uncopied records, because its next turn counts them again.
		f.job.Progress(Result{Records: r.Records, Bytes: r.Bytes})
		r.Records += f.result.Records
		r.Bytes += f.result.Bytes
		r.DeadLetters += f.result.DeadLetters
		f.result = r
		f.job = nil
		f.due = time.Now()
		free += f.partitions
		if err = ignore(err, context.Canceled); err != nil && ctx.Err() == nil {
			f.due = f.due.Add(retryLog)
			if f.failure == nil || f.failure.Error() != err.Error() {
				j.done(f.entry, r, err)
			}
			f.failure = err
		}
	}
	defer func() {
		for _, f := range followers {
			if f.job != nil {
				f.stop()
			}
		}
		for _, name := range slices.Sorted(maps.Keys(followers)) {
			f := followers[name]
			if f.job != nil {
				finish(f, <-f.ended)
			}
			if f.failure == nil {
				j.done(f.entry, f.result, nil)
			}
		}
	}()

	var logs []entry
	var listed time.Time
	pause := shortage.Pause{Logger: j.Logger, Log: j.from.String()}
	for crowded := false; ; {
		for _, f := range followers {
			if f.job == nil {
				continue
			}
			select {
			case err := <-f.ended:
				finish(f, err)
				if j.outage(err) != nil {
					return err
				}
			default:
				if !f.job.caughtUp() {
					break
				}
				if f.failure != nil {
					j.Logger.Info("the log is copied again", "log", f.job.from.String())
				}
				f.failure = nil
				if crowded {
					f.stop()
					finish(f, <-f.ended)
					if _, ok := j.to.backend.(lifecycle); ok { // delay the log's next turn, because each one creates objects
						f.due = f.due.Add(cmp.Or(j.MaxLag, DefaultMaxLag) / 2)
					}
				}
			}
		}

		if time.Since(listed) >= j.from.listPause {
			err := pause.Retry(ctx, func() (err error) {
				logs, err = j.list()
				return err
			})
			if err != nil {
				return err
			}
			listed = time.Now()
		}
		var waiting []*follower
		for _, e := range logs {
			f := followers[e.name]
			if f == nil {
				f = &follower{}
				followers[e.name] = f
			}
			if f.job == nil && time.Now().After(f.due) {
				f.entry = e
				waiting = append(waiting, f)
			}
		}
		slices.SortStableFunc(waiting, func(a, b *follower) int { return a.due.Compare(b.due) })
		crowded = false
		for _, f := range waiting {
			m, _ := topicfile.Read(j.from.Join(f.name)) // if topic.json is unreadable, the copy reports that
			f.partitions = min(limit, max(1, len(m.All())))
			if f.partitions > free {
				crowded = true
				j.warnOnce("the logs have too many partitions to follow at once, so they take turns", "limit", limit)
				break
			}
			turn, stop := context.WithCancel(ctx)
			f.job = j.logJob(f.entry)
			f.stop = stop
			f.ended = make(chan error, 1)
			free -= f.partitions
			go func() { f.ended <- j.copyEntry(turn, f.entry, f.job) }()
		}
		if err := sleep(ctx, poll); err != nil {
			return err
		}
	}
}

// caughtUp reports whether a job with Options.Follow has copied every record that it has seen in the source.
func (j *job) caughtUp() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.started.Load() && j.result.Behind == 0 && (!j.withGroups || j.groupsTried.Load())
}

// checkAll compares every log of the source with its copy.
func (j *job) checkAll(ctx context.Context) (Report, error) {
	if err := j.checkDirs(); err != nil {
		return Report{}, err
	}
	logs, err := j.list()
	if err == nil && len(logs) == 0 {
		err = j.errNoLogs()
	}
	if err != nil {
		return Report{}, err
	}
	copies, err := j.listCopies(logs)
	if err != nil {
		return Report{}, err
	}
	reports := make([]Report, len(logs))
	err = j.eachLog(ctx, logs, func(ctx context.Context, i int) (err error) {
		c := &checker{job: j.logJob(logs[i]), deadline: time.Now().Add(j.patience)}
		switch _, exists := slices.BinarySearch(copies, logs[i].copy); {
		case logs[i].err != nil:
			return logs[i].err
		case !exists:
			reports[i].Findings = []Finding{{Verdict: Behind, Path: c.to.String(), Reason: "the log is not copied yet"}}
			return nil
		}
		if err = c.checkLogs(); err == nil {
			reports[i], err = c.check(ctx)
		}
		return err
	})
	var all findings
	sources := map[string]bool{}
	for i, r := range reports {
		all.merge(r)
		all.Compared += r.Compared
		for name := logs[i].copy; name != "."; name = path.Dir(name) {
			sources[name] = true
		}
	}
	for _, name := range copies {
		if !sources[name] && !isHousekeeping(path.Base(name)) {
			all.add(Finding{Verdict: Identical, Path: j.to.Join(name).String(), Reason: "not compared: it is not in the source"})
		}
	}
	return all.report(err)
}

// listCopies returns the sorted paths of the entries in the destination, and in those of its directories that should
// lead to a copy of one of logs.
func (j *job) listCopies(logs []entry) ([]string, error) {
	copies, err := j.to.List()
	if err != nil {
		return nil, err
	}
	listed := map[string]bool{".": true}
	for _, e := range logs {
		for dir := path.Dir(e.copy); e.err == nil && !listed[dir]; dir = path.Dir(dir) {
			listed[dir] = true
			names, err := j.to.Join(dir).List()
			if ignore(ignore(err, fs.ErrNotExist), syscall.ENOTDIR) != nil {
				return nil, err
			}
			for _, name := range names {
				copies = append(copies, path.Join(dir, name))
			}
		}
	}
	slices.Sort(copies)
	return copies, nil
}
