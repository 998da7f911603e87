package alert

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/topic"
)

// suchAs precedes the name of a sample, which ends its summary.
const suchAs = ", such as "

// sample is one record that a rule has matched. It does not hold the text of a record that can be erased, because an
// erasure could not reach the copies in the events, the state file and the server's log.
type sample struct {
	name string // how a summary refers to the record

	// These fields find the record again. They are zero for a plain file.
	use func(log string, use func(path string, s *query.Source) error) error
	id  topic.ID
	sum [sha256.Size]byte
}

func newSample(l Log, r *query.Record) sample {
	name := fmt.Sprint("record ", r.ID.Offset)
	switch l.Kind {
	case inspect.KindFile: // A plain file has no erasures, and a rotation changes its offsets.
		return sample{name: excerpt(r.Data)}
	case inspect.KindTopic:
		name = "record " + r.ID.String()
	}
	return sample{name, l.Use, r.ID, sha256.Sum256(r.Data)}
}

// quoted returns the notification of j with the text of its sample in place of the name, if the log still has that
// record unchanged.
func (m *Manager) quoted(ctx context.Context, j job) notification {
	n, s := j.notification, j.sample
	if s.use == nil {
		return n
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err := s.use(n.Log, func(_ string, source *query.Source) error {
		at := query.Range{From: query.Bound{Kind: query.AtOffset, N: s.id.Offset}, Partition: &s.id}
		r, err := source.Get(ctx, &query.Query{Range: at}, nil)
		if err == nil && sha256.Sum256(r.Data) == s.sum {
			n.Summary = n.Summary[:len(n.Summary)-len(s.name+".")] + excerpt(r.Data) + "."
		}
		return err
	})
	if err != nil && !errors.Is(err, partition.ErrErased) {
		m.logger.Info("alert notification cannot quote its record", "rule", n.Rule, "log", n.Log, "error", err)
	}
	return n
}

// withoutQuote removes the text of a sample from a summary. Release 0.5.0 stored that text for every kind of log.
func withoutQuote(summary string) string {
	if start, _, found := strings.Cut(summary, suchAs+"`"); found {
		return start + "."
	}
	return summary
}
