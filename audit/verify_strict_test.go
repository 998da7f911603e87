package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/vfs/vfstest"
	"example.com/jlq/internal/dev/testplan"
	"example.com/jlq/internal/storage/segment"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// eachWriter runs test on a fake clock, with an exclusive and a shared writer of n records.
func eachWriter(t *testing.T, n uint64, test func(*ledger)) {
	for _, shared := range []bool{false, true} {
		t.Run(fmt.Sprint("shared=", shared), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &ledger{T: t, opts: partition.Options{FS: vfstest.NewMem(), SigningKey: memoryKey(t), SegmentRecords: 10, Shared: shared}}
				l.append(0, n)
				test(l)
			})
		})
	}
}

func (l *ledger) verifyWith(opts VerifyOptions) (Report, error) {
	opts.FS, opts.PublicKeys = l.opts.FS, []*PublicKey{l.opts.SigningKey.Public()}
	return Verify(l.Context(), ledgerDir, &opts)
}

// strictly requires exactly the findings "KIND FROM TO", and returns the start of the log.
func (l *ledger) strictly(want ...string) uint64 {
	l.Helper()
	r, err := l.verifyWith(VerifyOptions{})
	var got []string
	for _, p := range r.Partitions[0].Problems {
		if !p.Note {
			got = append(got, fmt.Sprint(p.Kind, " ", p.Offset, " ", p.Offset+p.Records))
		}
	}
	require.Equal(l, want, got)
	require.Equal(l, want != nil, err != nil, err)
	return r.Partitions[0].Trimmed.To
}

func (l *ledger) signPolicy(policy Policy) {
	require.NoError(l, SignPolicy(l.Context(), ledgerDir, &l.opts, func(p *Policy) error { *p = policy; return nil }))
}

func (l *ledger) pending() []Problem {
	changes, err := Pending(l.Context(), ledgerDir, &l.opts)
	require.NoError(l, err)
	return changes
}

func (l *ledger) accept(changes []Problem) {
	require.NoError(l, Accept(l.Context(), ledgerDir, &l.opts, changes))
}

func (l *ledger) trimWithoutKey(policy partition.TrimPolicy) partition.TrimPlan {
	p, err := partition.Open(ledgerDir, &partition.Options{FS: l.opts.FS, Override: partition.AllSettings})
	require.NoError(l, err)
	plan, err := p.ApplyTrim(policy)
	require.NoError(l, errors.Join(err, p.Close()))
	return plan
}

func TestPolicyByAge(t *testing.T) {
	const age = 32 * time.Hour
	eachWriter(t, 10, func(l *ledger) {
		time.Sleep(2 * age) // old files are no evidence
		l.signPolicy(Policy{MaxAge: age})
		history := l.read(ledgerFile(filename.History))
		byAge := partition.TrimPolicy{Retention: partition.Retention{MaxAge: age}}
		require.False(l, l.trimWithoutKey(byAge).Done)
		for i := uint64(1); i <= 12; i++ {
			time.Sleep(age / 4)
			l.append(10*i, 10*i+10)
			require.False(l, l.trimWithoutKey(byAge).Unauthorized)
			require.Equal(l, 10*(max(i, 4)-4), l.strictly())
		}
		time.Sleep(age + 2*time.Hour) // the writer has stopped
		require.False(l, l.trimWithoutKey(byAge).Unauthorized)
		require.EqualValues(l, 130, l.strictly())
		l.append(130, 131)
		l.strictly()
		require.Equal(l, history, l.read(ledgerFile(filename.History)), "retention must not grow the history")
	})
}

func TestStoredLimitsCannotWidenThePolicy(t *testing.T) {
	eachWriter(t, 50, func(l *ledger) {
		l.signPolicy(Policy{MaxRecords: 30})
		require.NoError(l, partition.WriteConfig(ledgerDir, &partition.Options{FS: l.opts.FS}, partition.Config{MaxRecords: 1}))
		l.append(50, 51)
		require.EqualValues(l, 20, l.strictly())
	})
}

func TestLongerPolicyProtectsWhatRemains(t *testing.T) {
	eachWriter(t, 30, func(l *ledger) {
		l.signPolicy(Policy{MaxAge: time.Minute})
		time.Sleep(time.Hour)
		l.trimWithoutKey(partition.TrimPolicy{Before: 10})
		l.signPolicy(Policy{MaxAge: 24 * time.Hour})
		l.strictly()
		require.True(l, l.trimWithoutKey(partition.TrimPolicy{Before: 20}).Unauthorized)
		l.strictly("trimmed 10 20")
	})
}

func TestNothingLaundersATrim(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, launder := range map[string]func(*ledger){
		"appends": func(l *ledger) { l.append(40, 100) },
		"policy":  func(l *ledger) { l.signPolicy(Policy{MaxRecords: 1}) },
		"time":    func(l *ledger) { l.append(40, 41); time.Sleep(2 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			eachWriter(t, 40, func(l *ledger) {
				l.signPolicy(Policy{MaxRecords: 30, MaxAge: time.Hour})
				require.True(l, l.trimWithoutKey(partition.TrimPolicy{Before: 30}).Unauthorized)
				launder(l)
				l.strictly("trimmed 10 30")
				l.accept(l.pending())
				l.strictly()
			})
		})
	}
	t.Run("without a policy", func(t *testing.T) {
		for _, launder := range []func(*ledger){
			func(l *ledger) { l.signPolicy(Policy{MaxRecords: 1}); l.strictly("trimmed 0 10") },
			func(l *ledger) { l.trimSigned(20); l.strictly("trimmed 0 20") },
		} {
			eachWriter(t, 40, func(l *ledger) { l.trim(10); launder(l) })
		}
	})
	t.Run("a running writer", func(t *testing.T) {
		eachWriter(t, 40, func(l *ledger) {
			l.signPolicy(Policy{MaxRecords: 30})
			l.with(func(p *partition.Partition) (err error) {
				if l.opts.Shared {
					other, err := partition.Open(ledgerDir, &partition.Options{FS: l.opts.FS, Shared: true})
					require.NoError(l, err)
					require.NoError(l, errors.Join(other.Trim(20), other.Close()))
				} else {
					require.NoError(l, p.Trim(20))
				}
				for i := 0; i < 20 && err == nil; i++ {
					_, err = p.Append([]byte("{}"))
				}
				return err
			})
			l.strictly("trimmed 10 20")
		})
	})
}

func TestRestoredRecordsStayProtected(t *testing.T) {
	eachWriter(t, 30, func(l *ledger) {
		l.signPolicy(Policy{MaxRecords: 30})
		restore := l.restoreRecords()
		l.trim(10)
		restore()
		l.strictly("trimmed 0 0")
		l.accept(l.pending())
		l.strictly()
		l.trim(10)
		l.strictly("trimmed 0 10")
	})
}

func TestStrictTellsACrashFromAForgery(t *testing.T) {
	eachWriter(t, 2, func(l *ledger) {
		records := ledgerPair(0).Records
		var crash func()
		l.with(func(p *partition.Partition) error {
			_, err := p.Append([]byte("{}"))
			require.NoError(l, errors.Join(err, p.Sync()))
			crash = l.snapshot()
			return nil
		})
		crash()
		l.extend(records, "3\n")
		l.strictly("unsigned 3 4")
		l.append(4, 5)
		l.strictly("adopted 3 4")

		reviewed := l.pending()
		l.extend(records, "5\n")
		l.strictly("adopted 3 4", "after-close 5 6")
		l.accept(reviewed)
		l.strictly("after-close 5 6")
		l.extend(records, "6\n")
		l.accept(l.pending())
		l.strictly()
		require.Empty(l, l.pending())

		l.replace(records, "6\n", "7\n")
		_, err := Pending(l.Context(), ledgerDir, &l.opts)
		require.ErrorIs(l, err, ErrMismatch)
	})
}

func TestOrdinaryWorkRaisesNoAlarm(t *testing.T) {
	eachWriter(t, 25, func(l *ledger) {
		l.with(func(p *partition.Partition) error {
			if l.opts.Shared {
				l.append(25, 26) // another writer closes the log
			}
			_, err := p.Append([]byte("{}"))
			l.strictly() // an exclusive writer has not signed yet
			require.NotContains(l, string(l.read(ledgerFile(filename.Checkpoint))), "\nclosed\n")
			return errors.Join(err, p.Roll())
		})
		require.Contains(l, string(l.read(ledgerFile(filename.Checkpoint))), "\nclosed\n")
		l.compress()
		next := memoryKey(l)
		_, err := Rotate(l.Context(), ledgerDir, next, &l.opts)
		require.NoError(l, err)
		l.opts.SigningKey = next
		l.append(30, 40)
		l.strictly()
	})
}

func TestIdleSigning(t *testing.T) {
	eachWriter(t, 1, func(l *ledger) {
		fresh := func() bool {
			r, err := l.verifyWith(VerifyOptions{SignedWithin: 11 * time.Minute})
			require.True(l, err == nil || r.Partitions[0].Problems[0].Kind == KindStale, err)
			return err == nil
		}
		l.signPolicy(Policy{SignInterval: 10 * time.Minute})
		time.Sleep(time.Hour)
		require.False(l, fresh())
		l.with(func(*partition.Partition) error {
			for range 10 {
				require.True(l, fresh())
				time.Sleep(7 * time.Minute)
			}
			return nil
		})
		time.Sleep(12 * time.Minute)
		require.False(l, fresh())
	})
}

func TestSignedWithinNeedsATrustedKey(t *testing.T) {
	l := newLedger(t, 1)
	_, err := Verify(t.Context(), ledgerDir, &VerifyOptions{SignedWithin: time.Hour, UseLogKey: true, FS: l.opts.FS})
	require.ErrorIs(t, err, fs.ErrInvalid)
}

func TestOnlyNoStrictPassesUnauthorizedChanges(t *testing.T) {
	l := newLedger(t, 1)
	l.extend(ledgerPair(0).Records, "{}\n")
	l.append(2, 3)
	_, err := l.verifyWith(VerifyOptions{})
	require.ErrorIs(t, err, ErrMismatch)
	_, err = Verify(t.Context(), ledgerDir, &VerifyOptions{FS: l.opts.FS, UseLogKey: true})
	require.ErrorIs(t, err, ErrMismatch)
	r, err := l.verifyWith(VerifyOptions{NoStrict: true})
	require.NoError(t, err)
	require.Len(t, r.Partitions[0].Unauthorized, 1)
}

// A writer on a slow disk needs three signatures, two seconds apart, for the lines that Verify has read.
func TestVerifyWaitsForASlowWriter(t *testing.T) {
	eachWriter(t, 1, func(l *ledger) {
		var checkpoints [][]byte
		for next := range uint64(4) {
			l.append(next+1, next+2)
			checkpoints = append(checkpoints, l.read(ledgerFile(filename.Checkpoint)))
		}
		l.write(ledgerFile(filename.Checkpoint), checkpoints[0])
		verified := make(chan error, 1)
		go func() {
			_, err := l.verifyWith(VerifyOptions{})
			verified <- err
		}()
		for _, c := range checkpoints[1:] {
			time.Sleep(2 * time.Second)
			l.write(ledgerFile(filename.Checkpoint), c)
		}
		require.NoError(l, <-verified)
	})
}

// Retention must be able to make room, even if the disk has none for a signature.
func TestFullDiskNeedsNoSignature(t *testing.T) {
	eachWriter(t, 1, func(l *ledger) {
		l.signPolicy(Policy{SignInterval: time.Minute})
		time.Sleep(time.Hour)
		l.opts.FS = vfstest.NewFault(l.opts.FS, func(op vfstest.Op) error {
			if op.Kind == vfstest.OpOpen && strings.Contains(op.Path, filename.Checkpoint+".tmp") {
				return syscall.ENOSPC
			}
			return nil
		})
		p, err := partition.Open(ledgerDir, &l.opts)
		require.NoError(l, err)
		_, err = p.Append([]byte("{}"))
		require.ErrorIs(l, err, syscall.ENOSPC)
		require.NoError(l, p.Close())
		l.strictly()
	})
}

// restoreRecords returns a function that brings back the present records under the later signatures.
func (l *ledger) restoreRecords() func() {
	restore := l.snapshot()
	return func() {
		history, checkpoint := l.read(ledgerFile(filename.History)), l.read(ledgerFile(filename.Checkpoint))
		restore()
		l.write(ledgerFile(filename.History), history)
		l.write(ledgerFile(filename.Checkpoint), checkpoint)
	}
}

func (l *ledger) trimSigned(before uint64) {
	l.with(func(p *partition.Partition) error {
		_, err := p.ApplyTrim(partition.TrimPolicy{Before: before, Sign: true})
		return err
	})
}

func TestSignatureOverABreachReleasesNothing(t *testing.T) {
	for _, sign := range []func(*ledger){
		func(l *ledger) { l.signPolicy(Policy{MaxAge: time.Hour}) },
		func(l *ledger) { l.trimSigned(20) },
	} {
		eachWriter(t, 30, func(l *ledger) {
			restore := l.restoreRecords()
			l.trimWithoutKey(partition.TrimPolicy{Before: 10})
			sign(l)
			restore()
			l.accept(l.pending())
			l.strictly()
			l.trimWithoutKey(partition.TrimPolicy{Before: 10})
			l.strictly("trimmed 0 10")
		})
	}
}

// archive removes a segment except for its hashes, and returns a function that puts it back.
func (l *ledger) archive(base uint64) func() {
	pair := ledgerPair(base)
	records, index := l.read(pair.Records), l.read(pair.Index)
	l.remove(pair.Records, pair.Index)
	return func() { l.write(pair.Records, records); l.write(pair.Index, index) }
}

func TestRunningWriterSeesAnEditedStart(t *testing.T) {
	eachWriter(t, 40, func(l *ledger) {
		l.signPolicy(Policy{MaxRecords: 30})
		l.with(func(p *partition.Partition) (err error) {
			meta, _, err := segment.ReadMeta(l.opts.FS, ledgerDir)
			require.NoError(l, err)
			meta.Start = 30
			require.NoError(l, segment.WriteMeta(l.opts.FS, ledgerDir, meta, 0o600))
			for i := 0; i < 40 && err == nil; i++ {
				_, err = p.Append([]byte("{}"))
			}
			return err
		})
		l.trimWithoutKey(partition.TrimPolicy{Before: 50})
		l.strictly("trimmed 10 50")
	})
}

func TestPolicyReleasesNoMissingRecords(t *testing.T) {
	testplan.From(t, testplan.CI)
	for name, end := range map[string]func(l *ledger, moveBack func()){
		"moved back": func(l *ledger, moveBack func()) {
			moveBack()
			l.append(80, 81)
			require.EqualValues(l, 40, l.strictly())
		},
		"signed trim": func(l *ledger, _ func()) {
			l.trimSigned(20)
			l.append(80, 81)
			require.EqualValues(l, 40, l.strictly())
		},
		"other trim": func(l *ledger, _ func()) {
			require.True(l, l.trimWithoutKey(partition.TrimPolicy{Before: 20}).Unauthorized)
			require.Equal(l, KindTrimmed, l.pending()[0].Kind)
		},
	} {
		for _, base := range []uint64{0, 10} {
			for _, running := range []bool{false, true} {
				t.Run(fmt.Sprint(name, base, running), func(t *testing.T) {
					eachWriter(t, 40, func(l *ledger) {
						l.signPolicy(Policy{MaxRecords: 40})
						l.opts.Retention.MaxRecords = 40
						var moveBack func()
						if !running {
							moveBack = l.archive(base)
						}
						l.with(func(p *partition.Partition) (err error) {
							if running {
								moveBack = l.archive(base)
							}
							for i := 0; i < 40 && err == nil; i++ {
								_, err = p.Append([]byte("{}"))
							}
							return err
						})
						_, err := l.verifyWith(VerifyOptions{})
						require.ErrorIs(l, err, ErrMismatch)
						end(l, moveBack)
					})
				})
			}
		}
	}
	t.Run("emptied", func(t *testing.T) {
		eachWriter(t, 40, func(l *ledger) {
			l.signPolicy(Policy{MaxRecords: 40})
			l.opts.Retention.MaxRecords = 40
			l.write(ledgerFile("00000000000000000010.jsonl"), nil)
			l.append(40, 80)
			_, err := l.verifyWith(VerifyOptions{})
			require.ErrorIs(l, err, ErrMismatch)
		})
	})
	t.Run("by age", func(t *testing.T) {
		eachWriter(t, 30, func(l *ledger) {
			l.signPolicy(Policy{MaxAge: time.Hour})
			l.archive(0)
			l.append(30, 31)
			time.Sleep(2 * time.Hour)
			l.trimWithoutKey(partition.TrimPolicy{Before: 10})
			l.strictly("trimmed 0 10")
		})
	})
}

func TestPartialLineAfterACleanClose(t *testing.T) {
	testplan.From(t, testplan.CI)
	for _, tail := range []string{`{"forged":1}`, `{"for`, "\x00\x00", " "} {
		eachWriter(t, 2, func(l *ledger) {
			var crash func()
			l.with(func(p *partition.Partition) error {
				_, err := p.Append([]byte("{}"))
				require.NoError(l, errors.Join(err, p.Sync()))
				crash = l.snapshot()
				return nil
			})
			l.extend(ledgerPair(0).Records, tail)
			l.strictly("after-close 3 3")
			l.accept(l.pending())
			l.strictly()

			crash()
			l.extend(ledgerPair(0).Records, tail)
			l.strictly()
		})
	}
}

func TestAcceptedHideCoversNoLaterRecords(t *testing.T) {
	s := &site{T: t, path: filepath.Join(t.TempDir(), "log"), key: memoryKey(t)}
	s.topic()
	_, err := topic.Hide(s.path, 1, topic.Consumers, nil)
	s.must(err)
	opts := &partition.Options{SigningKey: s.key}
	for range 2 {
		changes, err := Pending(t.Context(), s.path, opts)
		s.must(err)
		require.Len(t, changes, 1)
		s.must(Accept(t.Context(), s.path, opts, changes))
		_, err = Verify(t.Context(), s.path, &VerifyOptions{PublicKeys: []*PublicKey{s.key.Public()}})
		s.must(err)
		s.add(s.file("1"), 0, 1)
	}
}

func TestInitRefusesAPlantedPartition(t *testing.T) {
	key := memoryKey(t)
	for _, plantedKey := range []*SigningKey{nil, key} {
		s := &site{T: t, path: filepath.Join(t.TempDir(), "log"), key: key}
		s.topic()
		other := &site{T: t, path: filepath.Join(t.TempDir(), "other"), key: plantedKey}
		other.add(other.path, 0, 3)
		s.must(os.Rename(other.path, s.file("2")))
		s.replace(filename.Topic, `"partitions":2`, `"partitions":3`)
		s.add(s.file("0"), 0, 1) // it must not sign the new count
		require.ErrorIs(t, Init(t.Context(), s.path, &partition.Options{SigningKey: key}), ErrMismatch)
		_, err := Verify(t.Context(), s.path, &VerifyOptions{PublicKeys: []*PublicKey{key.Public()}})
		require.ErrorIs(t, err, ErrMismatch)
	}
}

func TestPolicyAgeWithoutUnit(t *testing.T) {
	opts := &partition.Options{FS: vfstest.NewMem(), SigningKey: memoryKey(t)}
	require.NoError(t, Init(t.Context(), "log", opts))
	err := SignPolicy(t.Context(), "log", opts, func(p *Policy) error {
		p.MaxAge = 28
		return nil
	})
	require.ErrorContains(t, err, "Policy.MaxAge is only 28ns")
}
