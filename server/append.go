package server

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"

	"example.com/jlq/internal/record/foreign"
	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/remote"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

const (
	maxBodyLines = 500_000
	lineOverhead = 256 // bytes of memory that a batch needs for each record
)

// stored describes the records that an append stored.
type stored struct {
	Partition  *int     `json:"partition,omitempty"`
	First      *uint64  `json:"first,omitempty"`
	Count      uint64   `json:"count"`
	Keyless    uint64   `json:"keyless,omitempty"`
	Partitions []stored `json:"partitions,omitempty"`
	Runs       []run    `json:"runs,omitempty"`          // nil if the offsets are consecutive
	Missing    []int    `json:"missing_lines,omitempty"` // of the body, from 1, if only some partitions of a topic failed
}

// run is a range of consecutive offsets.
type run struct {
	First uint64 `json:"first"`
	Count uint64 `json:"count"`
}

// add counts a record. The records of one partition must be added in order.
func (s *stored) add(id topic.ID, inTopic bool) {
	if !inTopic {
		s.addOffset(id.Offset)
		return
	}
	s.Count++
	i, found := slices.BinarySearchFunc(s.Partitions, id.Partition, func(p stored, n int) int { return *p.Partition - n })
	if !found {
		s.Partitions = slices.Insert(s.Partitions, i, stored{Partition: new(id.Partition)})
	}
	s.Partitions[i].addOffset(id.Offset)
}

// addOffset counts a record of one partition. On a cluster, the records of other producers
// can come between the batches of one request.
func (s *stored) addOffset(offset uint64) {
	if s.First == nil {
		s.First = new(offset)
	}
	if s.Runs == nil && offset != *s.First+s.Count {
		s.Runs = []run{{*s.First, s.Count}}
	}
	if s.Count++; s.Runs == nil {
		return
	}
	if last := &s.Runs[len(s.Runs)-1]; offset == last.First+last.Count {
		last.Count++
	} else {
		s.Runs = append(s.Runs, run{offset, 1})
	}
}

func (s *Server) appendRecords(c *call) (err error) {
	a := &ingest.Appender{Key: c.field("key")}
	var result stored
	defer func() {
		if err != nil && c.status == 0 && (result.Count > 0 || a.Result.Unknown || errors.Is(err, remote.ErrUnavailable)) {
			e := classify(err)
			e.Stored, e.Unknown, err = &result, a.Result.Unknown, e
		}
	}()
	if expect := c.number("expect", 0, 0, math.MaxInt64); c.has("expect") {
		a.Expect = &expect
	}
	number := int(c.number("partition", 0, 0, topic.MaxPartitions))
	if c.has("key") && (c.has("partition") || c.has("expect")) {
		c.reject("key", errors.New("the parameter cannot be combined with partition or expect"))
	}
	if err := c.checkParams(); err != nil {
		return err
	}
	body, err := c.body(s.opts.MaxBodyBytes, &s.bodyBytes)
	if err != nil {
		return err
	}
	lines := bytes.Count(bytes.TrimSuffix(body, []byte{'\n'}), []byte{'\n'}) + 1
	if lines > maxBodyLines {
		return failure(http.StatusRequestEntityTooLarge, "the body has more than %d lines; send smaller batches", maxBodyLines)
	}
	if len(bytes.TrimSpace(jsonl.SkipBOM(body))) == 0 {
		return failure(http.StatusBadRequest, "the body is empty; send one JSON value per line")
	}
	if err := c.reserve(&s.bodyBytes, int64(lines)*lineOverhead); err != nil {
		return err
	}

	l, err := c.openLog()
	if err != nil && s.catalog.only == "" && (classify(err).status == http.StatusNotFound || errors.Is(err, partition.ErrNotLog)) {
		if c.has("key") || c.has("partition") {
			return failure(http.StatusNotFound, "no topic is named %q; create it with 'jlq topic create'", c.req.PathValue("log"))
		}
		// Without a log, the check lacks the limit of a cluster.
		a.Options.MaxRecordBytes = min(remote.MaxBytes(s.catalog.dir), jsonl.DefaultMaxBytes)
		if err := a.CheckWhole("body", body); err != nil {
			return c.invalidLine(err)
		}
		if err = s.catalog.create(c.req.PathValue("log"), a.Expect); err == nil {
			l, err = c.openLog()
		}
	}
	if err != nil {
		return err
	}
	inTopic := l.kind == inspect.KindTopic
	if !inTopic && (c.has("key") || c.has("partition")) {
		return failure(http.StatusBadRequest, "key and partition require a topic, and %s is not one", l.name)
	}
	if inTopic && c.has("expect") && !c.has("partition") {
		return failure(http.StatusBadRequest, "%s is a topic, so expect requires partition", l.name)
	}

	a.Ack = func(ids []topic.ID) error {
		for i, id := range ids {
			if id == ingest.NotStored {
				result.Missing = append(result.Missing, i+1)
				continue
			}
			if c.has("partition") {
				id.Partition = number
			}
			result.add(id, inTopic)
		}
		return nil
	}
	store := func(d *destination) (err error) {
		if a.Partition, a.Topic = d.partition, d.topic; !inTopic {
			return a.AppendWhole("body", body)
		}
		// The topic would notice a new or hidden partition only within a second.
		if err := d.topic.Refresh(); err != nil {
			return err
		}
		if c.has("partition") {
			if a.Partition, err = d.topic.Partition(number); err != nil {
				return err
			}
			if a.Topic = nil; slices.Contains(d.topic.Meta().Hidden.Producers, number) {
				return failure(http.StatusConflict, "partition %d is hidden from producers", number)
			}
		}
		return a.AppendWhole("body", body)
	}
	if err = l.write(&s.opts, store); needsReopen(err) && result.Count == 0 && !a.Result.Unknown {
		err = l.write(&s.opts, store)
	}
	if errors.Is(err, partition.ErrNoKey) && s.catalog.cluster { // a signing key would not help
		return failure(http.StatusConflict, "%v", err)
	}
	if result.Keyless = a.Result.Keyless; err != nil {
		return c.invalidLine(err)
	}
	return c.reply(result)
}

// invalidLine adds the line and column to an [*ingest.InvalidError]. It returns other errors unchanged.
func (c *call) invalidLine(err error) error {
	invalid, ok := errors.AsType[*ingest.InvalidError](err)
	if !ok {
		return err
	}
	e := &apiError{status: http.StatusBadRequest, Line: invalid.Line, Column: 1}
	reason, hint := invalid.Err.Error(), ""
	if syntax, ok := errors.AsType[*partition.SyntaxError](err); ok {
		reason, e.Column = syntax.Reason, ui.Locate(invalid.Raw, syntax.Position).Column
	}
	switch {
	case errors.Is(err, partition.ErrTooLarge):
		e.status = http.StatusRequestEntityTooLarge
	case e.Line > 1:
	case bytes.HasPrefix(invalid.Raw, []byte("\x1f\x8b")):
		hint = "; for gzip, send the header 'Content-Encoding: gzip'"
	case c.req.Header.Get("Content-Type") == "application/x-www-form-urlencoded" && bytes.Contains(invalid.Raw, []byte("}{")):
		hint = "; curl -d removes newlines, so use --data-binary"
	}
	e.Message = fmt.Sprintf("line %d, column %d: %s; nothing was stored%s", e.Line, e.Column, reason, hint)
	return e
}

// create creates an empty log, unless another request has just done so.
func (c *catalog) create(name string, expect *uint64) error {
	if !c.cluster { // a stream is created atomically
		c.creating.Lock()
		defer c.creating.Unlock()
	}
	l, err := c.acquire(name)
	if err == nil {
		c.release(l)
		return nil
	} else if errors.Is(err, remote.ErrUnavailable) {
		return err
	}
	// A crash during an earlier attempt can leave an empty directory, or the first files of a partition.
	unfinished := errors.Is(err, partition.ErrNotLog)
	if err := topic.CheckName(name); err != nil && c.cluster {
		return fmt.Errorf("cannot create the log: %w", err)
	} else if err != nil || !c.cluster && strings.Contains(name, ".") && !foreign.LinesName(name) {
		// Other names with a dot could be taken for the index or the groups of a plain file.
		return failure(http.StatusBadRequest, "cannot create a log named %q; use up to 63 lowercase letters, digits, - and _, and add .jsonl for a plain file", name)
	}
	path := remote.Join(c.dir, name)
	if entries, err := os.ReadDir(path); !c.cluster && (len(entries) > 0 && !unfinished || err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return failure(http.StatusConflict, "cannot create a log named %q, because another file has that name", name)
	}
	if err := refuseLinks(path); err != nil {
		return err
	}
	if expect != nil && *expect != 0 {
		return &partition.ConflictError{Expect: *expect}
	}
	p, err := partition.Open(path, &partition.Options{Shared: true, LockWait: c.opts.lockWait, SigningKey: c.opts.SigningKey, Logger: c.opts.Logger})
	if err != nil {
		return err
	}
	return p.Close()
}
