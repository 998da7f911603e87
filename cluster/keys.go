package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

const (
	// maxKeys leaves room for the keys of appends that are running or were killed.
	maxKeys = batches.Window + batches.Window/10
	// maxEntries is the number of most recent entries that a key keeps.
	maxEntries = 64
	// keyStreamBytes is the size limit of a key stream in an account that requires one.
	keyStreamBytes = 64 << 20
)

// keyState is what a log remembers about one idempotency key. It is stored as one message in a NATS stream that is
// separate from that of the records.
type keyState struct {
	Entries []keyEntry `json:"entries,omitempty"`
	Write   string     `json:"write,omitempty"` // the ID of the write that stored the last entry
	Intent  *intent    `json:"intent,omitempty"`

	subject  string
	revision uint64 // the sequence number of that message; 0 if it does not exist yet
}

// intent announces appends with one idempotency key before they are sent. The writes compete to be the
// first message above the sequence number Floor on the subject that ends in Lane. At most one is
// therefore stored, and none can be stored anywhere else.
type intent struct {
	Lane  string `json:"lane"`
	Floor uint64 `json:"floor"`
	// Writes holds the entry that each write would add to keyState.Entries, by the ID of the write. The entries' First
	// fields are not known yet.
	Writes map[string]keyEntry `json:"writes"`
}

// keyEntry is a batches.Entry whose JSON form is its binary encoding in base64.
type keyEntry batches.Entry

func (e keyEntry) MarshalJSON() ([]byte, error) { return json.Marshal(batches.Entry(e).Append(nil)) }

func (e *keyEntry) UnmarshalJSON(text []byte) error {
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	parsed, ok := batches.ParseEntry(data)
	if !ok {
		return errors.New("an entry is damaged")
	}
	*e = keyEntry(parsed)
	return nil
}

// last returns the key's newest entry, or the zero Entry if it has none.
func (k *keyState) last() batches.Entry {
	if len(k.Entries) == 0 {
		return batches.Entry{}
	}
	return batches.Entry(k.Entries[len(k.Entries)-1])
}

// complete ends the intent, and adds the entry of the write that was stored at the offset first. cut is the number of
// records that are missing from the end of that write.
func (k *keyState) complete(write string, first uint64, cut uint32) {
	e := k.Intent.Writes[write]
	e.First, e.Cut, e.Lost = first, cut, cut > 0
	k.Entries = append(k.Entries[max(len(k.Entries)+1-maxEntries, 0):], e)
	k.Write, k.Intent = write, nil
}

func (l *log) keyStream() string { return "jlq-keys~" + strings.TrimPrefix(l.stream, streamPrefix) }

// findKeyStream describes the stream of the log's idempotency keys. It returns nil if there is none, or if the user is
// not permitted to see it. It lists the streams first, because a user who needs no keys may have permission to
// describe only the log's own stream.
func (l *log) findKeyStream() (*streamInfo, error) {
	names, err := l.streamNames(strings.Replace(l.subject, ".", ".*.", 1) + ".*")
	listed := slices.Contains(names, l.keyStream())
	if !listed && !errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	info, err := l.ownStream(l.keyStream())
	if !listed && errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	return info, err
}

// HasKeys reports whether the log has a stream of idempotency keys, which the first append with a key creates.
func (l *log) HasKeys() (bool, error) {
	info, err := l.findKeyStream()
	return info != nil, err
}

// keyConfig returns the settings of the stream of idempotency keys. Its subjects are chosen so that the permissions
// for logs cover them, but no listing of logs matches them.
func (l *log) keyConfig(replicas int) jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name: l.keyStream(), Subjects: []string{l.subjectIn("~"+l.home) + ".*"}, Storage: jetstream.FileStorage,
		Replicas: replicas, MaxMsgs: maxKeys, MaxMsgsPerSubject: 1, Discard: jetstream.DiscardOld, AllowDirect: true,
		Metadata: map[string]string{formatKey: strconv.Itoa(format)},
	}
}

// keySubject returns the subject that holds the state of key. It includes the log's time of creation, because release
// 0.3.0 deletes a log without its keys, and a new log must not inherit them.
func keySubject(config jetstream.StreamConfig, created int64, key batches.Key) string {
	return fmt.Sprintf("%s%x-%x", strings.TrimSuffix(config.Subjects[0], "*"), created, key[:])
}

// loadKey reads the state of an idempotency key, which is empty for a new key. It returns fs.ErrNotExist if the log
// has no stream of keys.
func (l *log) loadKey(ctx context.Context, key batches.Key) (*keyState, error) {
	info, err := l.info(ctx, l.keyStream(), "")
	if err != nil {
		return nil, err
	}
	if version := info.Config.Metadata[formatKey]; version != strconv.Itoa(format) || len(info.Config.Subjects) == 0 {
		return nil, fmt.Errorf("%w: stream %s has the format %q", partition.ErrNewerFormat, l.keyStream(), version)
	}
	k := &keyState{subject: keySubject(info.Config, l.created.UnixNano(), key)}
	m, err := l.get(ctx, l.keyStream(), query{LastOn: k.subject})
	// Release 0.4.0 builds the subject from the time of creation that the server reports, even after a
	// restart has changed that time.
	if other := keySubject(info.Config, l.reported.Load(), key); err == errNoMessage && other != k.subject {
		m, err = l.get(ctx, l.keyStream(), query{LastOn: other})
		if err == nil {
			k.subject = other
		}
	}
	if err == errNoMessage {
		return k, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(m.Data, k); err != nil {
		return nil, fmt.Errorf("message %d of stream %s is invalid: %w; delete it to forget its idempotency key", m.Sequence, l.keyStream(), err)
	}
	k.revision = m.Sequence
	return k, nil
}

// saveKey tries once to store k, on the condition that the stored state has not changed since k was loaded.
func (l *log) saveKey(ctx context.Context, k *keyState) error {
	if k.Intent == nil && len(k.Entries) == 0 {
		// Remove an empty state, so that failed appends do not push other keys out of the stream.
		return l.api(ctx, "STREAM.PURGE."+l.keyStream(), map[string]any{"filter": k.subject, "seq": k.revision + 1}, &struct{}{})
	}
	data, err := json.Marshal(k)
	if err != nil {
		return err
	}
	header := nats.Header{jetstream.ExpectedLastSubjSeqHeader: {strconv.FormatUint(k.revision, 10)}}
	var ack jetstream.PubAck
	switch err := l.request(ctx, &nats.Msg{Subject: k.subject, Header: header, Data: data}, &ack); {
	case err == store.ErrConflict:
		return transient{err}
	case err != nil:
		return err
	case ack.Stream != l.keyStream():
		return transient{errStranger}
	}
	k.revision = ack.Sequence
	return nil
}

var errKeyUntraceable = errors.New("an append with this idempotency key was interrupted, and the records that would show whether it was stored are gone; check what the consumers received, and use a new key for what is missing")

// resolve looks in the log for the outcome of k's intent. If one of the intent's writes was stored, it adds that
// write's entry to k. If another write came first, it drops the intent. It does not save k.
func (l *log) resolve(ctx context.Context, k *keyState) error {
	if k.Intent == nil {
		return nil
	}
	m, err := l.get(ctx, l.stream, query{Sequence: k.Intent.Floor + 1, NextOn: l.subject + k.Intent.Lane})
	if err != nil && err != errNoMessage {
		return err
	}
	write := strings.TrimSuffix(m.header(writeHeader), ".0")
	e, stored := k.Intent.Writes[write]
	var cut uint32
	if stored && l.replicas == 1 {
		if cut, err = l.countCut(ctx, &m, e.Count); err != nil {
			return err
		}
	}
	info, err := l.identify(ctx)
	if err == nil && !stored {
		_, err = l.confirm(ctx, info) // a leader without a majority may lack both the records and a later trim
	}
	switch {
	case err != nil:
		return err
	case stored && (cut == 0 || info.State.FirstSeq <= m.Sequence):
		k.complete(write, m.Sequence-1, cut)
	case info.State.FirstSeq > k.Intent.Floor+1:
		// A trim has dropped the evidence. It stores the outcome first, but may have done so after k was loaded.
		if now, err := l.get(ctx, l.keyStream(), query{LastOn: k.subject}); err != nil && err != errNoMessage {
			return err
		} else if now.Sequence != k.revision {
			return transient{store.ErrConflict}
		}
		return errKeyUntraceable
	case m.Sequence > 0:
		k.Intent = nil
	default: // the floor is past the end if the servers have lost records
		k.Intent.Floor = min(k.Intent.Floor, info.State.LastSeq)
	}
	return nil
}

func (l *log) Entries(ctx context.Context, key batches.Key) (entries []batches.Entry, err error) {
	err = l.retry(ctx, func(ctx context.Context) error {
		k, err := l.loadKey(ctx, key)
		if err == fs.ErrNotExist {
			return nil
		} else if err != nil {
			return err
		}
		if err := l.resolve(ctx, k); err != nil {
			return err
		}
		if err := l.recount(ctx, k); err != nil {
			return err
		}
		for _, e := range k.Entries {
			entries = append(entries, batches.Entry(e))
		}
		return nil
	})
	return entries, err
}

// settleKey stores the outcome of a key's intent. If there is no outcome yet, it raises the intent's floor to the end
// of the log, so that a trim cannot drop the evidence. It then also removes from the intent the write whose ID is
// refused, which may be "".
func (l *log) settleKey(ctx context.Context, key batches.Key, refused string) error {
	end := l.seen.Load()
	return l.retry(ctx, func(ctx context.Context) error {
		k, err := l.loadKey(ctx, key)
		if err != nil || k.Intent == nil {
			return err
		}
		if err := l.resolve(ctx, k); err != nil {
			return err
		}
		if k.Intent != nil {
			k.Intent.Floor = max(k.Intent.Floor, end)
			delete(k.Intent.Writes, refused)
			if len(k.Intent.Writes) == 0 {
				k.Intent = nil
			}
		}
		return l.saveKey(ctx, k)
	})
}

// SettleKeys calls settleKey for each intent in the stream of keys, continuing where the previous call stopped. An
// intent without an outcome is stored again, so the next call finds it too.
func (l *log) SettleKeys(ctx context.Context) error {
	info, err := l.findKeyStream()
	if err != nil || info == nil {
		return err
	}
	for from := l.settled.Load(); from < info.State.LastSeq; from = l.settled.Load() {
		var page [][]byte
		var last uint64
		err := l.retry(ctx, func(ctx context.Context) (err error) {
			page, last, err = l.readBatch(ctx, l.keyStream(), from, maxReadRecords, 1<<20)
			if err == errNoMessage { // the replica may be behind
				var m message
				m, err = l.get(ctx, l.keyStream(), query{Sequence: from + 1, NextOn: ">"})
				page, last = [][]byte{m.Data}, m.Sequence
			}
			return err
		})
		if err == errNoMessage {
			break
		} else if err != nil {
			return err
		}
		for _, data := range page {
			var k struct{ Intent intent }
			if json.Unmarshal(data, &k) != nil {
				continue // an append with that key reports it
			}
			for _, e := range k.Intent.Writes {
				if err := l.settleKey(ctx, e.Key, ""); err != nil && err != errKeyUntraceable && err != errGap {
					return err
				}
			}
		}
		raise(&l.settled, last)
	}
	return nil
}
