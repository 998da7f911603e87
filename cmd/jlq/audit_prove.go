package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"example.com/jlq/audit"
	"example.com/jlq/internal/proofs"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

const proveLong = `prove prints a proof for each selected record, in the order given and in the format of
c2sp.org/tlog-proof. It needs no key. 'jlq audit check' validates the proofs without the log,
even after the records are trimmed or erased. A proof does not contain its record; use
'jlq get' with the same offsets for that. All proofs of a partition have the same checkpoint.

OFFSET is N, -N, start, @TIME or a range, as in 'jlq get'. For a topic, use record IDs such as
orders-0@42. With -, prove reads one OFFSET per line from stdin, and ignores text after a tab.
If the log is growing, avoid -N and open ranges, because get may then select other records.

prove prints nothing unless it has proved every record. Until then, it keeps large output in a
temporary file. If a record is not signed yet, prove waits up to three seconds for a running
writer. A record that a writer found unsigned and adopted has no proof until the key holder
runs 'jlq audit accept'.

The exit code is 1 if a record is trimmed, erased, unsigned, not accepted or not written yet, if
a range is partly trimmed, or if nothing is selected. It is 2 if a record is selected twice, and
4 if a record was changed.`

// proveCommand holds the state of 'jlq audit prove'.
type proveCommand struct {
	*app
	log      store.Location
	parts    map[topic.ID]store.Location // the partition that each record ID names, by the ID without its offset
	sources  map[string]*source          // by path: the partitions that were opened to resolve a bound
	selected []proofs.Selection
}

func (a *app) auditProveCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "prove LOG OFFSET…|-",
		Short: "print proofs that records are in an audit log",
		Long:  proveLong,
		Example: `  jlq audit prove ledger 42 > 42.tlog-proof
  jlq audit prove ledger 10:20 42 > sample.proofs
  jlq cat --where customer=c3 -F '%i\n' ledger | jlq audit prove ledger -`,
		Args: wantArgs(2, -1, "a LOG and at least one OFFSET"),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := &proveCommand{app: a, log: store.Resolve(nil, args[0]), parts: map[topic.ID]store.Location{}, sources: map[string]*source{}}
			return c.run(cmd, args[1:])
		},
	}
}

func (c *proveCommand) run(cmd *cobra.Command, args []string) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	fromStdin := len(args) == 1 && args[0] == stdinArg
	requests := make(chan getRequest, max(len(args), 1024))
	if fromStdin && c.log.Given() == stdinArg {
		return badUsage(cmd, "LOG must be a partition or topic, not stdin (-)")
	} else if fromStdin {
		go readRequests(ctx, c.stdin, zoneOf(cmd), requests)
	} else if err := parseRequests(args, zoneOf(cmd), requests); err != nil {
		return badUsage(cmd, "%w", err)
	}
	var err error
	for err == nil {
		req := nextRequest(ctx, requests)
		if req.err == io.EOF {
			break
		}
		if err = req.err; err == nil {
			err = c.add(ctx, req, len(args) == 1 && !fromStdin)
		}
	}
	for _, s := range c.sources {
		err = cmp.Or(err, s.finish(nil))
	}
	if err != nil {
		return err
	}
	if len(c.selected) == 0 {
		return missing("%s: no record is selected, so there is nothing to prove", c.log.Given())
	}

	failures, err := proofs.WriteAll(ctx, c.out, c.selected)
	if len(failures) == 0 {
		return err
	}
	if len(c.selected) == 1 && c.selected[0].Count == 1 {
		return c.explain(failures[0].Log, failures[0].Err)
	}
	code := exitOK
	for _, f := range failures {
		err := c.explain(f.Log, f.Err)
		c.complain(err)
		code = max(code, exitCode(err))
		if f.More {
			c.report("%s: more of the selected records are absent; only the first %d are named", c.log.Given(), len(failures))
		}
	}
	c.report("%s: no proof was printed, because not every record can be proved", c.log.Given())
	return silent(code)
}

// add selects the records of one request. If it is the only request and names one record by something other than its
// offset, add reports that offset, which the user needs to get the same record.
func (c *proveCommand) add(ctx context.Context, req getRequest, only bool) error {
	key := topic.ID{Partition: -1} // This key stands for a request without a record ID.
	if req.Partition != nil {
		key = *req.Partition
	}
	part, known := c.parts[key]
	if !known {
		found, whole, err := within(c.log, req.Partition)
		if err != nil {
			return err
		}
		if whole {
			return ambiguousOffset(found, req.text)
		}
		part, c.parts[key] = found, found
	}
	if req.Single && req.From.Kind == query.AtOffset { // The prover reports if that record is absent.
		c.selected = append(c.selected, proofs.Selection{Log: part, First: req.From.N, Count: 1})
		return nil
	}

	s := c.sources[part.Path()]
	if s == nil {
		var err error
		s, err = c.open(part.Given(), nil, readFlags{})
		if err != nil {
			return err
		}
		c.sources[part.Path()] = s
	}
	if !req.Single {
		return c.addRange(ctx, part, s, req)
	}
	rec, err := s.Get(ctx, &query.Query{Range: req.Range}, nil)
	if err != nil {
		return s.explain(err)
	}
	if only {
		c.report("%s: proving record %d", part.Given(), rec.ID.Offset)
	}
	c.selected = append(c.selected, proofs.Selection{Log: part, First: rec.ID.Offset, Count: 1})
	return nil
}

// addRange selects the records that get prints for a range of the partition that s reads. Unlike get, it refuses a range
// that starts among trimmed records or after the end of the log, because nothing in the proofs would show that.
func (c *proveCommand) addRange(ctx context.Context, part store.Location, s *source, req getRequest) error {
	spans, err := s.Spans(ctx, &query.Query{Range: req.Range})
	if err != nil {
		return c.explain(part, err)
	}
	in, from, to := s.inputs[0], req.From, req.To
	span := spans[in.ID.Partition]
	start, next, err := in.Log.Bounds(ctx)
	if err == nil && span.To == next && (to.Kind != query.AtOffset || to.N > next) {
		err = in.Log.CheckEnd()
	}
	switch {
	case err != nil:
		return c.explain(part, err)
	case from.Kind == query.AtOffset && (from.N < start || from.N > next) && (to.Kind != query.AtOffset || to.N > from.N):
		return named(part.Given(), &partition.RangeError{Offset: from.N, Start: start, Next: next})
	case start > 0 && span.From == start && (from.Kind == query.AtTime || from.Kind == query.BeforeEnd && from.N > next-start):
		err := fmt.Errorf("%s: the range %s may include trimmed records, because it starts no later than the first retained one, %d", part.Given(), req.text, start)
		return &codeError{exitMissing, &usageError{err, "to prove only the retained records, leave out the start of the range, as in :N or @:TIME"}}
	case span.To > span.From:
		c.selected = append(c.selected, proofs.Selection{Log: part, First: span.From, Count: span.To - span.From})
	}
	return nil
}

// explain adds the path and a hint to the reason why a record of the partition part cannot be proved.
func (c *proveCommand) explain(part store.Location, err error) error {
	switch {
	case errors.Is(err, audit.ErrUnsigned):
		return &usageError{err, "a writer crashed or the line was added by hand; " + acceptHint(c.log)}
	case errors.Is(err, partition.ErrIndexMismatch): // An edit has changed a record's length, or cut the log.
		return &codeError{exitInvalid, &usageError{err, auditHint(c.log, audit.ErrMismatch)}}
	}
	return auditError(c.log, named(part.Given(), noLog(part, err)))
}
