package audit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"example.com/jlq/audit"
	"example.com/jlq/partition"
)

func Example() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "audit")
	check(err)
	defer os.RemoveAll(dir)
	path, keyFile := filepath.Join(dir, "ledger"), filepath.Join(dir, "shop.key")

	// The owner signs the log and proves one record.
	key, err := audit.GenerateKey("example.com/shop", keyFile)
	check(err)
	opts := &partition.Options{SigningKey: key}
	check(audit.Init(ctx, path, opts))
	p, err := partition.Open(path, opts)
	check(err)
	offset, err := p.Append([]byte(`{"refund":42}`))
	check(err)
	check(p.Close())
	proof, err := audit.Prove(ctx, path, offset)
	check(err)

	// An auditor needs only the proof, the record and the public key.
	public, err := audit.LoadPublicKey(keyFile + ".pub")
	check(err)
	in, err := audit.Check(proof, []byte(`{"refund":42}`), public)
	check(err)
	fmt.Println("proved offset", in.ID.Offset)
	_, err = audit.Check(proof, []byte(`{"refund":420}`), public)
	fmt.Println("changed:", errors.Is(err, audit.ErrMismatch))

	// With the log itself, the auditor can verify every record. A checkpoint that was
	// kept elsewhere also exposes a rollback.
	saved, err := audit.Checkpoint(path)
	check(err)
	report, err := audit.Verify(ctx, path, &audit.VerifyOptions{PublicKeys: []*audit.PublicKey{public}, Checkpoint: saved})
	check(err)
	fmt.Println("verified:", report.Partitions[0].Verified.Len(), "unsigned:", report.Partitions[0].Unsigned.Len())

	// Both keys sign the checkpoint that hands the log over to a new key.
	next, err := audit.GenerateKey("example.com/shop", filepath.Join(dir, "next.key"))
	check(err)
	handover, err := audit.Rotate(ctx, path, next, opts)
	check(err)
	fmt.Println("signatures:", bytes.Count(handover, []byte("— example.com/shop")))
	// Output:
	// proved offset 0
	// changed: true
	// verified: 1 unsigned: 0
	// signatures: 2
}
