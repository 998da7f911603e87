package peers

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/bench"
	"example.com/jlq/partition"
	"example.com/jlq/projection"
	"example.com/jlq/reader"
)

// event has all the fields of the records of bench.JSON.
type event struct {
	TS    string `json:"ts"`
	Level string `json:"level"`
	Msg   string `json:"msg"`
	User  struct {
		ID   int    `json:"id"`
		Name string `json:"name"`
	} `json:"user"`
	Amount float64 `json:"amount"`
	Trace  string  `json:"trace"`
}

func addAmount(sum *float64, _ uint64, e event) error {
	*sum += e.Amount
	return nil
}

// BenchmarkReplay computes a state from a million events on two cores: from an SQLite table with encoding/json, with
// reader.Values, and with a projection from Open to Close. jlq's results include their time as a ratio to SQLite's.
func BenchmarkReplay(b *testing.B) {
	if !slices.Contains(sql.Drivers(), "sqlite3") {
		b.Skip("needs -tags sqlite and a C compiler")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	set := bench.JSON(1_000_000)
	log, table := filepath.Join(b.TempDir(), "log"), filepath.Join(b.TempDir(), "log.db")
	storeEvents(b, set, log, table)
	want, err := replayTable(table)
	require.NoError(b, err)

	var sqlite time.Duration
	for _, side := range []struct {
		name   string
		replay func(b *testing.B) (float64, error)
	}{
		{"sqlite", func(*testing.B) (float64, error) { return replayTable(table) }},
		{"values", func(*testing.B) (float64, error) { return replayValues(log) }},
		{"projection", func(b *testing.B) (float64, error) {
			return replayProjection(b.Context(), log, filepath.Join(b.TempDir(), "sum.json"))
		}},
	} {
		b.Run(side.name, func(b *testing.B) {
			for b.Loop() {
				got, err := side.replay(b)
				require.NoError(b, err)
				require.Equal(b, want, got)
			}
			took := b.Elapsed() / time.Duration(b.N)
			b.ReportMetric(float64(took)/float64(set.Len()), "ns/rec")
			if side.name == "sqlite" {
				sqlite = took
			} else if sqlite > 0 {
				b.ReportMetric(float64(took)/float64(sqlite), "x-sqlite")
			}
		})
	}
}

// storeEvents writes set to a new partition and to a new database.
func storeEvents(b *testing.B, set *bench.Set, log, table string) {
	p, err := partition.Open(log, nil)
	require.NoError(b, err)
	_, err = p.AppendBatch(set.Batch(0, set.Len()))
	require.NoError(b, errors.Join(err, p.Close()))

	db, err := sql.Open("sqlite3", table+"?_journal_mode=WAL")
	require.NoError(b, err)
	_, err = db.Exec(`CREATE TABLE log (n INTEGER PRIMARY KEY, record BLOB)`)
	require.NoError(b, err)
	tx, err := db.Begin()
	require.NoError(b, err)
	insert, err := tx.Prepare(`INSERT INTO log VALUES (?, ?)`)
	require.NoError(b, err)
	for n := range set.Len() {
		if _, err := insert.Exec(n, set.Record(n)); err != nil {
			b.Fatal(err)
		}
	}
	require.NoError(b, errors.Join(tx.Commit(), db.Close()))
}

func replayTable(path string) (sum float64, err error) {
	db, err := sql.Open("sqlite3", path)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	rows, err := db.Query(`SELECT n, record FROM log ORDER BY n`)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	var offset uint64
	var record sql.RawBytes
	for rows.Next() {
		if err := rows.Scan(&offset, &record); err != nil {
			return 0, err
		}
		var e event
		if err := json.Unmarshal(record, &e); err != nil {
			return 0, err
		}
		if err := addAmount(&sum, offset, e); err != nil {
			return 0, err
		}
	}
	return sum, rows.Err()
}

func replayValues(path string) (sum float64, err error) {
	log, err := reader.Open(path, nil)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	for rec, err := range reader.Values[event](log, 0) {
		if err == nil {
			err = addAmount(&sum, rec.Offset, rec.Value)
		}
		if err != nil {
			return 0, err
		}
	}
	return sum, nil
}

func replayProjection(ctx context.Context, path, snapshot string) (sum float64, err error) {
	p, err := projection.Open(path, snapshot, addAmount, &projection.Options{Group: "sum"})
	if err != nil {
		return 0, err
	}
	if err = p.Wait(ctx, 0); err == nil {
		err = p.View(func(state *float64, _ uint64) { sum = *state })
	}
	return sum, errors.Join(err, p.Close())
}
