package bench

import (
	"context"
	"errors"

	"example.com/jlq/partition"
)

// Fixture writes the set as a log into dir, with its index and checksums. jlq and
// the naive readers read the same files.
func Fixture(dir string, set *Set) error {
	log, err := CreateNaive(dir, CheckFrame, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(appendAll(log, set, 1000), log.Close()); err != nil {
		return err
	}
	_, err = partition.Repair(context.Background(), dir, nil, partition.RepairOptions{Execute: true, AddChecksums: true})
	return err
}
