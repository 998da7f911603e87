package human

import (
	"fmt"
	"strconv"
)

// RecordRange formats n > 0 records that start at offset, as "record 3" or "records 3 to 5".
func RecordRange(offset, n uint64) string {
	if n == 1 {
		return "record " + strconv.FormatUint(offset, 10)
	}
	return fmt.Sprintf("records %d to %d", offset, offset+n-1)
}
