package projection_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"example.com/jlq/partition"
	"example.com/jlq/projection"
)

func Example() {
	dir, err := os.MkdirTemp("", "example")
	check(err)
	defer os.RemoveAll(dir)
	path, ctx := filepath.Join(dir, "ledger"), context.Background()
	ledger, err := partition.Open(path, nil)
	check(err)

	type Entry struct{ Amount int }
	type Account struct{ Balance int }
	apply := func(a *Account, _ uint64, e Entry) error {
		a.Balance += e.Amount
		return nil
	}
	p, err := projection.Open(path, filepath.Join(dir, "account.json"), apply, nil)
	check(err)

	check(ledger.AppendAt(0, []byte(`{"amount":100}`), []byte(`{"amount":-70}`)))
	check(p.Wait(ctx, 2))
	check(p.View(func(a *Account, next uint64) { fmt.Println("before offset", next, "the balance is", a.Balance) }))

	past, err := projection.At(ctx, path, 1, apply)
	check(err)
	fmt.Println("before offset 1 it was", past.Balance)
	check(p.Close())
	check(ledger.Close())
	// Output:
	// before offset 2 the balance is 30
	// before offset 1 it was 100
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
