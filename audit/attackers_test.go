package audit

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/private"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/nosync"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// site is a log or topic on disk, with a saved checkpoint.
type site struct {
	*testing.T
	path  string
	key   *SigningKey
	saved []byte
}

func (s *site) must(err error) { s.Helper(); require.NoError(s, err) }

func (s *site) file(name string) string { return filepath.Join(s.path, name) }

// add appends n records to a partition, in segments of 10.
func (s *site) add(dir string, from, n uint64) {
	p, err := partition.Open(dir, &partition.Options{SigningKey: s.key, SegmentRecords: 10, FS: nosync.FS})
	s.must(err)
	var batch [][]byte
	for i := range n {
		batch = append(batch, numberedRecord(from+i))
	}
	_, err = p.AppendBatch(batch)
	s.must(err)
	s.must(p.Close())
}

func (s *site) save() {
	var err error
	s.saved, err = Checkpoint(s.path)
	s.must(err)
}

func (s *site) log() { s.add(s.path, 0, 25); s.save() }

func (s *site) topicOptions() *topic.Options {
	return &topic.Options{Partition: partition.Options{SigningKey: s.key, FS: nosync.FS}}
}

func (s *site) topic() {
	s.must(topic.Create(s.path, 2, s.topicOptions()))
	s.add(s.file("0"), 0, 3)
	s.add(s.file("1"), 3, 3)
	s.save()
}

// copyOf returns a function that replaces the log with what dir holds now.
func (s *site) copyOf(dir string) (restore func()) {
	backup := filepath.Join(s.TempDir(), "backup")
	s.must(os.CopyFS(backup, os.DirFS(dir)))
	return func() {
		s.must(os.RemoveAll(s.path))
		s.must(os.Rename(backup, s.path))
	}
}

func (s *site) read(name string) []byte {
	data, err := os.ReadFile(s.file(name))
	s.must(err)
	return data
}

func (s *site) write(name string, data []byte) { s.must(os.WriteFile(s.file(name), data, 0o600)) }

func (s *site) replace(name, old, with string) {
	require.Contains(s, string(s.read(name)), old)
	s.write(name, bytes.Replace(s.read(name), []byte(old), []byte(with), 1))
}

func (s *site) remove(pattern string) {
	paths, err := filepath.Glob(s.file(pattern))
	s.must(err)
	require.NotEmpty(s, paths)
	for _, path := range paths {
		s.must(os.RemoveAll(path))
	}
}

func (s *site) trim(key *SigningKey) {
	p, err := partition.Open(s.path, &partition.Options{SigningKey: key, FS: nosync.FS})
	s.must(err)
	_, err = p.ApplyTrim(partition.TrimPolicy{Before: 25, Sign: key != nil})
	s.must(err)
	s.must(p.Close())
}

// fork saves a checkpoint if asked to, and then replaces the five records before it.
func (s *site) fork(save bool) {
	s.log()
	undo := s.copyOf(s.path)
	s.add(s.path, 25, 5)
	if save {
		s.save()
	}
	undo()
	s.add(s.path, 90, 5)
}

const middleSegment, lastSegment = "00000000000000000010", "00000000000000000020"

// attacks has an entry for each row of the table in docs/reference/guarantees.md#audit-logs.
var attacks = map[string]func(*site){
	"Edits, inserts, deletes or reorders signed records, or truncates them": func(s *site) {
		s.log()
		s.replace(middleSegment+".jsonl", "12", "99")
	},
	"Also runs `repair`, with any flags": func(s *site) {
		s.log()
		s.replace(lastSegment+".jsonl", "{\"n\":22}\n", "")
		_, err := partition.Repair(s.Context(), s.path, nil, partition.RepairOptions{Execute: true, AcceptEdits: true, Renumber: true, Rewind: true})
		s.must(err)
	},
	"Blanks a record, as `erase` does": func(s *site) {
		s.log()
		s.replace(middleSegment+".jsonl", `{"n":12}`, "        ")
	},
	"Also replaces the stored hashes": func(s *site) {
		s.log()
		other := filepath.Join(s.TempDir(), "other")
		s.add(other, 50, 25)
		for _, ext := range []string{".jsonl", ".index", ".crc", ".hashes"} {
			s.must(os.Rename(filepath.Join(other, middleSegment+ext), s.file(middleSegment+ext)))
		}
	},
	"Deletes a segment from the middle or the end":       func(s *site) { s.log(); s.remove(middleSegment + ".*") },
	"Removes the audit files, or signs with another key": func(s *site) { s.log(); s.remove("audit.*") },
	"Swaps partitions of a topic, or removes one's directory": func(s *site) {
		s.topic()
		for _, move := range [][2]string{{"0", "x"}, {"1", "0"}, {"x", "1"}} {
			s.must(os.Rename(s.file(move[0]), s.file(move[1])))
		}
	},
	"Restores an older copy of the log, or of one partition": func(s *site) {
		s.log()
		defer s.copyOf(s.path)()
		s.add(s.path, 25, 1)
		s.save()
	},
	"Substitutes another log that the same key signed": func(s *site) {
		s.log()
		other := filepath.Join(s.TempDir(), "other")
		s.add(other, 0, 25)
		s.copyOf(other)()
	},
	"Deletes a log outside a topic, so that its writer creates a new one": func(s *site) {
		s.log()
		s.must(os.RemoveAll(s.path))
		s.add(s.path, 25, 1)
	},
	"Removes a newly added partition and its count in `topic.json`": func(s *site) {
		s.topic()
		before := s.read(filename.Topic)
		_, err := topic.AddPartitions(s.path, 1, s.topicOptions())
		s.must(err)
		s.save()
		s.remove("2")
		s.write(filename.Topic, before)
	},
	"Replaces a topic with one of its partitions": func(s *site) { s.topic(); s.copyOf(s.file("0"))() },
	"Restores an older checkpoint and changes the records after it": func(s *site) {
		s.log()
		old := s.read(filename.Checkpoint)
		s.add(s.path, 25, 2)
		s.save()
		s.write(filename.Checkpoint, old)
		s.replace(lastSegment+".jsonl", "26", "99")
		s.remove(lastSegment + ".crc")
	},
	"Deletes a partition, as `topic delete` does": func(s *site) {
		s.topic()
		s.remove("1")
		s.replace(filename.Topic, `"partitions":2`, `"partitions":2,"deleted":[1]`)
	},
	"Hides a partition from consumers": func(s *site) {
		s.topic()
		_, err := topic.Hide(s.path, 1, topic.Consumers, nil)
		s.must(err)
	},
	"Deletes the oldest segments, as `trim` does, or all of them": func(s *site) { s.log(); s.trim(nil) },
	"Lowers the stored retention limits, so that the writer trims": func(s *site) {
		s.log()
		s.must(partition.WriteConfig(s.path, nil, partition.Config{MaxRecords: 1}))
		s.add(s.path, 25, 1)
	},
	"Adds lines at the end": func(s *site) {
		s.log()
		s.write(lastSegment+".jsonl", append(s.read(lastSegment+".jsonl"), "{}\n"...))
	},
	"Removes records that a crash left unsigned": func(s *site) {
		s.log()
		signed := s.read(lastSegment + ".jsonl")
		s.write(lastSegment+".jsonl", append(signed, "{}\n"...))
		s.write(lastSegment+".jsonl", signed)
	},
	"Rewrites the log and signs it again": func(s *site) {
		s.log()
		s.must(os.RemoveAll(s.path))
		s.add(s.path, 50, 25)
	},
	"Erases a record": func(s *site) {
		s.log()
		_, err := private.Of(&partition.Options{SigningKey: s.key}).Erase(s.Context(), s.path, entryOf(12))
		s.must(err)
	},
	"Rewrites only records after the last saved checkpoint": func(s *site) { s.fork(false) },
	"Shows different logs to two auditors":                  func(s *site) { s.fork(true) },
	"Signs a trim, a policy or an acceptance":               func(s *site) { s.log(); s.trim(s.key) },
	"Logs false records, or omits true ones":                func(s *site) { s.log(); s.add(s.path, 99, 1) },
}

// TestAttackers takes the expected results from the documentation.
func TestAttackers(t *testing.T) {
	page, err := os.ReadFile(filepath.Join("..", "docs", "reference", "guarantees.md"))
	require.NoError(t, err)
	var rows []string
	for _, table := range strings.Split(string(page), "| Someone who ")[1:] {
		table, _, _ = strings.Cut(table, "\n\n")
		rows = append(rows, strings.Split(table, "\n")[2:]...)
	}
	require.Len(t, attacks, len(rows))
	key, err := generateKey(vfstest.NewMem(), "example.com/test", "k")
	require.NoError(t, err)
	for _, row := range rows {
		cells := strings.Split(row, "|")
		name, results := strings.TrimSpace(cells[1]), cells[2:4]
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, attacks, name)
			synctest.Test(t, func(t *testing.T) {
				s := &site{T: t, path: filepath.Join(t.TempDir(), "log"), key: key}
				attacks[name](s)
				var want string
				for column, opts := range []VerifyOptions{{}, {Checkpoint: s.saved}} {
					if cell := strings.TrimSpace(results[column]); !strings.HasPrefix(cell, "The same") {
						want = cell
					}
					opts.PublicKeys = []*PublicKey{key.Public()}
					r, err := Verify(t.Context(), s.path, &opts)
					if strings.HasPrefix(want, "Fails") {
						require.ErrorIs(t, err, ErrMismatch, "column %d", column)
						continue
					}
					require.NoError(t, err, "column %d", column)
					reported := len(r.Partitions[0].Erasures) > 0
					require.Equal(t, strings.HasPrefix(want, "**Reported**"), reported, "column %d", column)
				}
			})
		})
	}
}
