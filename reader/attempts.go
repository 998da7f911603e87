package reader

import "errors"

// maxAttempts bounds the retries of a read whose files keep changing.
const maxAttempts = 16

// attempts counts the retries of a read. A roll or a trim resets the count, because
// the reader then either catches up or fails with a range error.
type attempts struct {
	n           int
	start, last uint64 // of the log
}

// another reports whether another attempt is allowed. ly is the current layout.
func (t *attempts) another(ly *layout, most int) bool {
	start, last := ly.start, uint64(0)
	if s := ly.last(); s != nil {
		last = s.Base
	}
	if t.n > 0 && (start > t.start || last > t.last) {
		t.n = 0
	}
	t.n, t.start, t.last = t.n+1, start, last
	return t.n <= most
}

func (l *Log) errFilesChanging() error {
	return l.loc.Error("read", errors.New("the log's files keep changing during the read; try again"))
}
