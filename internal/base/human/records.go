package human

import (
	"fmt"
	"strconv"
	"strings"
)

// RecordRange formats n > 0 records that start at offset, as "record 3" or "records 3 to 5".
func RecordRange(offset, n uint64) string {
	if n == 1 {
		return "record " + strconv.FormatUint(offset, 10)
	}
	return fmt.Sprintf("records %d to %d", offset, offset+n-1)
}

// Offsets formats half-open runs of offsets, as "offset 3" or "offsets 3, 7 to 9". total is the number of records that
// the message is about, which may be more than runs holds.
func Offsets[Run ~struct{ From, To uint64 }](total uint64, runs []Run) string {
	texts := make([]string, len(runs))
	for i, run := range runs {
		r := struct{ From, To uint64 }(run)
		texts[i] = strconv.FormatUint(r.From, 10)
		if r.To-r.From > 1 {
			texts[i] += " to " + strconv.FormatUint(r.To-1, 10)
		}
	}
	if total == 1 {
		return "offset " + strings.Join(texts, ", ")
	}
	return "offsets " + strings.Join(texts, ", ")
}
