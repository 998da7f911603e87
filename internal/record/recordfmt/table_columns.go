package recordfmt

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"sync"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/jsonl"
)

// maxColumns is the most columns to which later records can extend a table, and the most that Excel opens. Keys may
// be data, such as IDs, and the size of their table would grow with the square of the records.
const maxColumns = 16_384

var (
	errNoObject  = errors.New("is not an object, so it has no column names")
	errNoColumns = errors.New("is an empty object, so it has no columns")
)

// KeyError reports a key that cannot get a column.
type KeyError struct {
	Key  string
	Full bool // the table has too many columns; otherwise its heading was already written
}

func (e *KeyError) Error() string {
	key := human.Excerpt(jsonl.AppendQuoted(nil, e.Key))
	if e.Full {
		return fmt.Sprintf("the key %s has no column, because the table would have more than %d", key, maxColumns)
	}
	return fmt.Sprintf("the key %s has no column, because it first appeared after the header was printed", key)
}

// sharedColumns passes the columns of a table to its forks. Only the table itself adds any, so their order does not
// depend on the progress of the forks.
type sharedColumns struct {
	mu    sync.Mutex
	names []string // only ever appended to
}

func (s *sharedColumns) load() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names
}

func (s *sharedColumns) store(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = names
}

// findByKeys returns the values of a table whose columns are the keys of the records. It adds columns if it may.
func (t *table) findByKeys(rec *Record) ([][]byte, error) {
	if err := t.walker.load(rec); err != nil {
		return nil, err
	}
	for {
		clear(t.values)
		t.next, t.newKeys = 0, t.newKeys[:0]
		if !t.walker.members(t.visitor) {
			return nil, cmp.Or(jsonl.CheckStrict(rec.json(), -1), errNoObject)
		}
		if len(t.newKeys) == 0 {
			break
		}
		if err := t.addColumns(); err != nil {
			return nil, err
		}
	}
	if len(t.columns) == 0 && !t.growing {
		return nil, errNoColumns
	}
	return t.values, nil
}

// visit stores a member of the record in its column. It tries the next column first, because most
// records have their keys in column order.
func (t *table) visit(key, value []byte) {
	if t.next < len(t.columns) && string(key) == t.columns[t.next] {
		t.values[t.next] = value
		t.next++
		return
	}
	if bytes.IndexByte(key, '\\') >= 0 {
		t.cell = jsonl.AppendUnescaped(t.cell[:0], key)
		key = t.cell
	}
	if i, there := t.columnOf[string(key)]; there {
		t.values[i] = value
		t.next = i + 1
	} else {
		t.newKeys = append(t.newKeys, string(key))
	}
}

// addColumns adds at least one column, or fails. A table adds t.newKeys, and a fork adds what its table has added.
func (t *table) addColumns() error {
	known := len(t.columns)
	if t.isFork {
		t.setColumns(t.shared.load())
		if len(t.columns) == known {
			return &KeyError{Key: t.newKeys[0]}
		}
		return nil
	}
	keys := distinct(t.newKeys)
	full := known+len(keys) > maxColumns
	if known > 0 && (full || !t.growing) {
		return &KeyError{Key: keys[0], Full: full}
	}
	t.setColumns(append(t.columns, keys...))
	t.shared.store(t.columns)
	return nil
}

// setColumns extends the columns to names, which starts with the present ones.
func (t *table) setColumns(names []string) {
	for i := len(t.columns); i < len(names); i++ {
		t.columnOf[names[i]] = i
		t.values = append(t.values, nil)
	}
	t.columns = names
}

// ColumnsAreKeys reports whether l is a table whose columns the user has not named. By default they are the keys of
// its first record, and a later record with another key causes a [*KeyError].
func (l *Layout) ColumnsAreKeys() bool { return l.table != nil && !l.table.given }

// GrowColumns gives each new key a column, until FixColumns is called. Meanwhile, Append writes no heading, and rows
// that lack their end, which [Layout.AppendRowEnd] supplies. ColumnsAreKeys must be true, and no record appended yet.
func (l *Layout) GrowColumns() { l.table.growing = true }

// FixColumns ends the effect of GrowColumns. No fork may be in use.
func (l *Layout) FixColumns() { l.table.growing, l.began = false, false }

// AddColumns gives the keys of rec columns as Append does, but formats nothing. A fork only checks that they have them.
func (l *Layout) AddColumns(rec *Record) error {
	_, err := l.table.findByKeys(rec)
	return err
}

// Columns returns the number of columns that a table has so far, apart from the prefix.
func (l *Layout) Columns() int { return len(l.table.columns) }

// AppendRowEnd completes a row that Append wrote while the columns were growing. columns is what [Layout.Columns]
// returned just after that call, and empty says that the row had no text.
func (l *Layout) AppendRowEnd(dst []byte, columns int, empty bool) []byte {
	t := l.table
	if empty && len(t.columns) == 1 {
		dst = t.appendEmptyRow(dst)
	}
	for range len(t.columns) - max(columns, 1) {
		dst = append(dst, t.comma)
	}
	return append(dst, l.end...)
}
