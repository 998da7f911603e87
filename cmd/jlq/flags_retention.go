package main

import (
	"math"
	"time"

	"github.com/spf13/cobra"

	"example.com/jlq/partition"
)

// keepFlags are the retention limits of append and trim.
type keepFlags struct {
	records, segments countFlag // negative if not set
	bytes             diskSizeFlag
	age               ageFlag
	heldBytes         diskSizeFlag
	heldAge           ageFlag
}

func (f *keepFlags) add(cmd *cobra.Command) {
	f.records, f.segments = -1, -1
	cmd.Flags().Var(&f.records, "keep-records", "drop the oldest segments, keeping at least `N` records")
	cmd.Flags().Var(&f.bytes, "keep-bytes", "drop the oldest segments, keeping at least `BYTES` of records, such as 20G (the index adds 8 bytes per record)")
	cmd.Flags().Var(&f.segments, "keep-segments", "drop the oldest segments, keeping `N`; an empty active segment does not count")
	cmd.Flags().Var(&f.age, "max-age", "drop the oldest segments whose last append is older than `AGE`, such as 36h or 7d")
	cmd.Flags().Var(&f.heldBytes, "max-held-bytes", "stop keeping a segment for consumer groups once `BYTES` of newer records exist")
	cmd.Flags().Var(&f.heldAge, "max-held-age", "stop keeping a segment for consumer groups once its last append is older than `AGE`")
}

// given reports whether a limit is set. The --max-held flags alone drop nothing.
func (f *keepFlags) given() bool {
	return f.records >= 0 || f.segments >= 0 || f.bytes != 0 || f.age != 0
}

// nothing reports whether a limit is 0, which partition.Retention cannot express.
func (f *keepFlags) nothing() bool { return f.records == 0 || f.segments == 0 }

func (f *keepFlags) retention() partition.Retention {
	return partition.Retention{
		MaxRecords:  uint64(max(f.records, 0)),
		MaxBytes:    int64(f.bytes),
		MaxSegments: int(min(max(f.segments, 0), math.MaxInt32)),
		MaxAge:      time.Duration(f.age),

		MaxHeldBytes: int64(f.heldBytes),
		MaxHeldAge:   time.Duration(f.heldAge),
	}
}
