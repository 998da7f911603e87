package merkle

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"time"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/base/vfs"
	"example.com/jlq/internal/storage/store"
)

// maxHistoryBytes limits the size of the history file. It has room for about 800,000 events. A signed trim adds
// about 80 bytes.
const maxHistoryBytes = 64 << 20

// Values of [Event.Kind].
const (
	EventInit   = "init"   // the log became an audit log; the range is its existing records
	EventAdopt  = "adopt"  // a writer found the range unsigned and signed it
	EventRotate = "rotate" // the key changed; the range is empty and at the end of the log
	EventPolicy = "policy" // the policy changed; the range had already been trimmed with authorization
	EventTrim   = "trim"   // the key holder authorized dropping the range
	EventBreach = "breach" // a writer found the range trimmed without authorization
	EventAway   = "away"   // a writer found segments missing in the range; an empty range means that none is missing now
	EventAccept = "accept" // the key holder accepted a change
	EventErase  = "erase"  // the key holder authorized erasing records; the range is the smallest that contains them
)

// Values of [Event.Change].
const (
	ChangeAdopted    = "adopted"     // a writer found the range unsigned, as it would be after a crash
	ChangeAfterClose = "after-close" // the range was added after a clean close
	ChangeTrimmed    = "trimmed"     // the range was trimmed without authorization
	ChangeDeleted    = "deleted"     // topic.json lists the partition as deleted
	ChangeHidden     = "hidden"      // topic.json tells consumers not to read the partition
)

// Event is one line of an audit log's history file, which lists changes other than ordinary appends.
type Event struct {
	Time time.Time `json:"time"`
	Kind string    `json:"event"`
	From uint64    `json:"from"`          // first offset
	To   uint64    `json:"to"`            // end offset, exclusive
	Key  string    `json:"key,omitempty"` // the public key from this event on

	Policy *Policy `json:"policy,omitempty"` // the policy from this event on
	// Change is one of the Change constants. In an EventAccept, it says what the key holder accepted. In an EventAdopt,
	// it is ChangeAfterClose or empty.
	Change    string `json:"change,omitempty"`
	Partition *int   `json:"partition,omitempty"` // the partition whose change was accepted

	Reason string `json:"reason,omitempty"` // why the records were erased
	Erased Erased `json:"erased,omitempty"` // the records of an EventErase
}

// currentKey returns the public key that is in use after events.
func currentKey(events []Event) (key string) {
	for _, e := range events {
		key = cmp.Or(e.Key, key)
	}
	return key
}

// ReadHistory returns the events that c signs, oldest first. c may be an earlier
// checkpoint of the log. If the file contradicts c, the error matches [ErrMismatch].
func ReadHistory(fsys vfs.FS, dir string, c *Checkpoint) ([]Event, error) {
	events, _, err := HistoryAt(store.Local(fsys, dir), c)
	return events, err
}

// HistoryAt is [ReadHistory] for a log in any backend. It also returns the part of the history file that c signs.
func HistoryAt(dir store.Location, c *Checkpoint) (events []Event, data []byte, err error) {
	file := dir.Join(filename.History)
	path := file.String()
	if data, err = file.Read(maxHistoryBytes); err != nil {
		return nil, nil, required(path, err)
	}
	data = data[:min(len(data), c.HistoryBytes)]
	if sha256.Sum256(data) != c.HistoryHash {
		return nil, nil, mismatch(path, "the history does not match the checkpoint")
	}
	if events, err = parseHistory(path, data); err != nil {
		return nil, nil, err
	}
	return events, data, nil
}

func parseHistory(path string, data []byte) (events []Event, err error) {
	for line := range bytes.Lines(data) {
		var e Event
		if err := human.Unmarshal(line, &e); err != nil {
			return nil, mismatch(path, "line %d is invalid: %v", len(events)+1, err)
		}
		events = append(events, e)
	}
	return events, nil
}
