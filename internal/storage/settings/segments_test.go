package settings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSegmentLimits(t *testing.T) {
	const mib, day = 1 << 20, 24 * time.Hour
	for given, want := range map[Values]Values{
		{}:                                   {},
		{Compress: true}:                     {},
		{MaxSegments: 7}:                     {},
		{MaxAge: 8 * day}:                    {SegmentBytes: 64 * mib, SegmentAge: day},
		{MaxAge: 28}:                         {SegmentBytes: 64 * mib},
		{MaxAge: 8 * day, SegmentBytes: 99}:  {SegmentBytes: 99, SegmentAge: 8 * day},
		{MaxAge: day, SegmentAge: 9 * day}:   {SegmentAge: 9 * day},
		{MaxAge: 8 * day, MaxSegments: 3}:    {SegmentAge: 8 * day},
		{MaxBytes: 2048 * mib}:               {SegmentBytes: 64 * mib},
		{MaxBytes: 80 * mib}:                 {SegmentBytes: 10 * mib},
		{MaxBytes: 20000}:                    {SegmentBytes: 20000},
		{MaxBytes: 1}:                        {SegmentBytes: 4096},
		{MaxBytes: 800 * mib, SegmentAge: 5}: {SegmentBytes: 800 * mib, SegmentAge: 5},
		{MaxAge: day, MaxSegments: 1}:        {},
		{MaxRecords: 1}:                      {SegmentBytes: 64 * mib, SegmentRecords: 10},
		{MaxRecords: 80000}:                  {SegmentBytes: 64 * mib, SegmentRecords: 10000},
		{MaxRecords: 100}:                    {SegmentBytes: 64 * mib, SegmentRecords: 100},
		{MaxRecords: 1, SegmentBytes: mib}:   {SegmentBytes: mib, SegmentRecords: 1000},
	} {
		var got Values
		got.SegmentBytes, got.SegmentRecords, got.SegmentAge = given.SegmentLimits()
		require.Equal(t, want, got, "%+v", given)
	}
}
