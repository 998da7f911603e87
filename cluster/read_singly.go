package cluster

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// maxSingleReads limits the requests that [log.readSingly] has in flight. A request for one message cannot limit the
// size of its reply, so only their number bounds the pending bytes.
const maxSingleReads = 64

// readSingly is [log.readBatch] for a server that must not be asked for several messages at once. It sends rounds of
// requests for one message each, and stops before the first message that is missing.
func (l *log) readSingly(ctx context.Context, stream string, from, count uint64, maxBytes int) (records [][]byte, last uint64, err error) {
	l.slowReads.Do(func() {
		l.opts.Logger.Warn("reads are slow, because fast ones can deadlock this version of nats-server; upgrade it to 2.12.2 or later")
	})
	subject, begun := l.apiPrefix()+"DIRECT.GET."+stream, time.Now()
	last = from
	round, size := uint64(1), 0
	for {
		send := func(inbox string) error {
			for i := range round {
				if err := l.conn.PublishRequest(subject, inbox, fmt.Appendf(nil, `{"seq":%d}`, last+1+i)); err != nil {
					return err
				}
			}
			return nil
		}
		// The replicas share the requests, so the replies arrive in any order.
		found, awaited := map[string][]byte{}, round
		err := l.exchange(ctx, subject, int(round), send, func(m *nats.Msg) (done bool, _ error) {
			// The server adds its sequence header after the message's own, so the last one counts. The reply for a
			// missing message has none.
			if sequences := m.Header.Values(jetstream.SequenceHeader); len(sequences) > 0 {
				found[sequences[len(sequences)-1]] = m.Data
			}
			awaited--
			return awaited == 0, nil
		})
		if err != nil {
			return nil, 0, err
		}
		for range round {
			data, ok := found[strconv.FormatUint(last+1, 10)]
			if !ok && len(records) == 0 {
				return nil, 0, errNoMessage
			} else if !ok {
				return records, last, nil
			}
			records = append(records, data)
			size += len(data)
			last++
		}
		average := size/len(records) + 1
		round = min(count-(last-from), uint64(firstReadBytes/average+1), maxSingleReads)
		if round == 0 || size >= maxBytes || time.Since(begun) > beat/2 {
			return records, last, nil
		}
	}
}
