package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"example.com/jlq/audit"
	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// defaultMaxLogs applies to shippers and append tokens, whose log names often come from the data. The holder of the
// main token is trusted to create any number of logs on the records route.
const defaultMaxLogs = 1000

// destination uses shared writers, so that the server does not lock out the commands of jlq.
func (c *catalog) destination(name, kind string) *ingest.Destination {
	log := partition.Options{Shared: true, LockWait: c.opts.lockWait, SigningKey: c.opts.SigningKey, Logger: c.opts.Logger}
	// A log without a limit may be older, be a plain file, or have lost its settings.
	warnOnce := sync.OnceFunc(func() {
		c.opts.Logger.Warn("the log has no retention, because the defaults apply only to new partitions and topics; store limits with 'jlq config'", "log", name)
	})
	opened := func(config partition.Config) {
		if (c.opts.NewKeepBytes > 0 || c.opts.NewMaxAge > 0) && !settings.Values(config).Has(partition.RetentionLimits) {
			warnOnce()
		}
	}
	r, local := c.resolve(name)
	return ingest.NewDestination(r.dir.Join(local), ingest.Options{Log: log, Topic: kind == inspect.KindTopic, Resident: true, Opened: opened})
}

// append is [ingest.Destination.Append] for the log with a name. It creates a missing log,
// unless that would reject the batch, or there are maxLogs logs. 0 means no limit.
func (c *catalog) append(ctx context.Context, name string, b *ingest.Batch, maxLogs int, total *ingest.Result) error {
	r, local := c.resolve(name)
	if err := r.dir.Join(local).Writable("append"); err != nil {
		return err
	}
	l, err := c.acquire(name)
	damaged := hasType[*partition.CorruptError](err) || hasType[*partition.SegmentAwayError](err)
	if r == c.root && c.only == "" && c.others[name] == nil && (errors.Is(err, fs.ErrNotExist) && !damaged || errors.Is(err, partition.ErrNotLog)) {
		l, err = c.create(name, b, maxLogs)
	}
	if err != nil {
		return err
	}
	defer c.release(l)
	if l.readOnly != nil {
		return l.readOnly
	}
	_, err = l.destination.Append(ctx, b, total)
	return err
}

// create creates an empty log for b, unless another request has just done so, and acquires it.
func (c *catalog) create(name string, b *ingest.Batch, maxLogs int) (*openLog, error) {
	d := c.destination(name, inspect.KindPartition)
	if d.CheckRouting(b.Routing) != nil {
		return nil, refuse(errNotServed, "no topic is named %q; create it with POST /v1/logs/NAME/topic, in the console or with 'jlq topic create'", name)
	}
	if err := d.CheckRecords(b.Records); err != nil {
		return nil, err
	}
	if b.Atomic && batches.Fit(b.Records) < len(b.Records) {
		return nil, batches.ErrTooLarge
	}
	c.space.Lock()
	defer c.space.Unlock()
	l, err := c.acquire(name)
	if err == nil || errors.Is(err, store.ErrUnavailable) {
		return l, err
	}
	// A crash during an earlier attempt can leave an empty directory, or the first files of a partition.
	if err := c.space.checkNew(name, errors.Is(err, partition.ErrNotLog)); err != nil {
		return nil, err
	}
	if err := c.checkRoom(maxLogs); err != nil {
		return nil, err
	}
	if err := d.Create(b.Routing); err != nil {
		return nil, err
	}
	if err := c.storeRetention(name); err != nil {
		return nil, err
	}
	return c.acquire(name)
}

var errTooManyLogs = errors.New("too many logs")

// checkRoom fails if the directory of new logs has maxLogs logs. 0 means no limit.
func (c *catalog) checkRoom(maxLogs int) error {
	if maxLogs == 0 {
		return nil
	}
	names, err := c.dir.List()
	if err != nil || len(names) < maxLogs {
		return err
	}
	logs := 0
	for _, name := range names {
		if kind, _, _ := c.space.identify(name); kind != "" { // only a log that can be read is counted
			logs++
		}
	}
	if logs >= maxLogs {
		return refuse(errTooManyLogs, "cannot create another log, because the server has %d; remove some, or raise --max-logs", logs)
	}
	return nil
}

// storeRetention gives a new log or topic the default retention. A plain file cannot have any.
func (c *catalog) storeRetention(name string) error {
	loc, config := c.dir.Join(name), partition.Config{MaxBytes: c.opts.NewKeepBytes, MaxAge: c.opts.NewMaxAge}
	if config == (partition.Config{}) || loc.Can(store.Segments) && foreign.LinesName(name) {
		return nil
	}
	err := partition.WriteConfig(loc.Path(), &partition.Options{LockWait: c.opts.lockWait, NoCreate: true}, config)
	if err != nil {
		return fmt.Errorf("%s was created without retention; store that with 'jlq config': %w", name, err)
	}
	if c.opts.SigningKey == nil || config.MaxBytes > 0 { // a limit of bytes cannot be signed
		return nil
	}
	opts := &partition.Options{LockWait: c.opts.lockWait, SigningKey: c.opts.SigningKey}
	err = audit.SignPolicy(context.Background(), loc.Path(), opts, func(p *audit.Policy) error {
		p.MaxAge = config.MaxAge
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s was created without a signed policy; sign that with 'jlq config': %w", name, err)
	}
	return nil
}
