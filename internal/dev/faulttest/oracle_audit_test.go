package faulttest

import (
	"errors"
	"fmt"
	"path/filepath"

	"example.com/jlq/audit"
	"example.com/jlq/internal/storage/merkle"
	"example.com/jlq/partition"
)

// audited names an audit log whose writers roll, trim and compress.
const audited = "audited"

// auditAccount is what an auditor knows about a log. Its methods treat nil as an
// ordinary log.
type auditAccount struct {
	old, next *audit.SigningKey
	saved     []byte // the latest checkpoint seen; nil before init

	converted, rotated bool // what open found
}

// withKeys creates old.key and next.key beside the log.
func withKeys(path string, a *account) error {
	old, err := audit.GenerateKey("old", filepath.Join(filepath.Dir(path), "old.key"))
	if err != nil {
		return err
	}
	next, err := audit.GenerateKey("next", filepath.Join(filepath.Dir(path), "next.key"))
	a.audit = &auditAccount{old: old, next: next}
	return err
}

// signed makes the log an audit log that is signed with old.key.
func signed(path string, a *account) error {
	if err := withKeys(path, a); err != nil {
		return err
	}
	if err := audit.Init(noContext, path, &partition.Options{SigningKey: a.audit.old}); err != nil {
		return err
	}
	return a.audit.verify(path)
}

// verify checks the log against the saved checkpoint, and saves the current one. It allows what a crash leaves unsigned.
func (a *auditAccount) verify(path string) error {
	keys := []*audit.PublicKey{a.old.Public(), a.next.Public()}
	report, err := audit.Verify(noContext, path, &audit.VerifyOptions{PublicKeys: keys, Checkpoint: a.saved, NoStrict: true})
	if err != nil {
		return fmt.Errorf("verify: %w: %+v", err, report)
	}
	a.saved, err = audit.Checkpoint(path)
	return err
}

// open verifies what a fault left, and opens it with the current key. It repeats an
// init that did not take effect.
func (a *auditAccount) open(path string) (*partition.Partition, error) {
	if a == nil {
		return partition.Open(path, nil)
	}
	opts := &partition.Options{SigningKey: a.old}
	_, err := audit.Checkpoint(path)
	a.converted = err == nil
	if a.saved == nil && errors.Is(err, audit.ErrNotAudit) {
		err = audit.Init(noContext, path, opts)
	}
	if err := errors.Join(err, a.verify(path)); err != nil {
		return nil, fmt.Errorf("before recovery: %w", err)
	}
	p, err := partition.Open(path, opts)
	a.rotated = errors.Is(err, partition.ErrWrongKey)
	if a.rotated {
		return partition.Open(path, &partition.Options{SigningKey: a.next})
	}
	return p, err
}

// check verifies the log after the writer from open has appended the last of records.
func (a *auditAccount) check(path string, records []string) error {
	if a == nil {
		return nil
	}
	before, err := merkle.ParseCheckpoint(a.saved)
	if err := errors.Join(err, a.verify(path)); err != nil {
		return err
	}
	after, err := merkle.ParseCheckpoint(a.saved)
	if err != nil {
		return err
	}
	last := len(records) - 1
	if adopted, unsigned := after.Adopted.Records-before.Adopted.Records, uint64(last)-before.Next(); adopted != unsigned {
		return fmt.Errorf("%d records were unsigned, but %d were adopted", unsigned, adopted)
	}
	for _, offset := range []int{count(records, isDropped), last} {
		proof, err := audit.Prove(noContext, path, uint64(offset))
		if _, adopted := after.Unaccepted.Find(uint64(offset)); adopted {
			if !errors.Is(err, audit.ErrUnsigned) {
				return fmt.Errorf("record %d was adopted, but proving it gave the error %v", offset, err)
			}
			continue
		}
		if err == nil {
			_, err = audit.Check(proof, []byte(records[offset]), a.old.Public(), a.next.Public())
		}
		if err != nil {
			return fmt.Errorf("proof of record %d: %w", offset, err)
		}
	}
	return nil
}
