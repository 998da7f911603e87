package peers

import (
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"example.com/jlq/bench"
	"example.com/jlq/partition"
)

// BenchmarkKeyed appends durably with a new idempotency key for each call. One caller sends batches
// of three records, and 64 callers send single records.
func BenchmarkKeyed(b *testing.B) {
	if !slices.Contains(sql.Drivers(), "sqlite3") {
		b.Skip("needs -tags sqlite and a C compiler")
	}
	for _, log := range []struct {
		name string
		open bench.Opener
	}{{"jlq-plain", openKeyedLog(false)}, {"jlq", openKeyedLog(true)}, {"sqlite", openSQLite}} {
		b.Run("1/"+log.name, func(b *testing.B) { bench.RunAppend(b, bench.JSON(3*bench.SyncsAlone), 3, log.open) })
		b.Run("64/"+log.name, func(b *testing.B) {
			bench.RunAppendTogether(b, bench.JSON(bench.SyncsTogether), bench.Goroutines, log.open)
		})
	}
}

// keys makes ascending keys, which are the best case for a B-tree.
type keys struct{ n atomic.Int64 }

func (k *keys) next() string { return "order-" + strconv.FormatInt(1e9+k.n.Add(1), 10) }

type keyedLog struct {
	*partition.Partition
	keys
	keyed bool
}

func openKeyedLog(keyed bool) bench.Opener {
	return func(dir string) (bench.Appender, error) {
		p, err := partition.Open(dir, nil)
		return &keyedLog{Partition: p, keyed: keyed}, err
	}
}

func (l *keyedLog) Append(batch [][]byte) (err error) {
	if l.keyed {
		_, err = l.AppendAtomic(batch, &partition.AppendOptions{Key: l.next()})
	} else {
		_, err = l.AppendBatch(batch)
	}
	return err
}

// sqliteLog stores a batch in one transaction. Only its first row has the key.
type sqliteLog struct {
	*sql.DB
	keys
	insert *sql.Stmt
}

func openSQLite(dir string) (bench.Appender, error) {
	db, err := sql.Open("sqlite3", filepath.Join(dir, "log.db")+"?_journal_mode=WAL&_synchronous=FULL")
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(1) // SQLite has one writer, and a queue is faster than its busy timeout
	l := &sqliteLog{DB: db}
	var mode string
	err = db.QueryRow(`SELECT journal_mode || synchronous FROM pragma_journal_mode, pragma_synchronous`).Scan(&mode)
	if err == nil && mode != "wal2" {
		err = fmt.Errorf("the journal and sync modes are %s, not WAL and FULL", mode)
	}
	if err == nil {
		_, err = db.Exec(`CREATE TABLE log (n INTEGER PRIMARY KEY, key TEXT, record BLOB);
			CREATE UNIQUE INDEX keys ON log (key) WHERE key IS NOT NULL`)
	}
	if err == nil {
		l.insert, err = db.Prepare(`INSERT INTO log (key, record) VALUES (?, ?)`)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return l, nil
}

func (l *sqliteLog) Append(batch [][]byte) error {
	if len(batch) == 1 {
		_, err := l.insert.Exec(l.next(), batch[0])
		return err
	}
	tx, err := l.Begin()
	if err != nil {
		return err
	}
	insert, key := tx.Stmt(l.insert), l.next()
	for i, record := range batch {
		if _, err := insert.Exec(sql.NullString{String: key, Valid: i == 0}, record); err != nil {
			return errors.Join(err, tx.Rollback())
		}
	}
	return tx.Commit()
}
