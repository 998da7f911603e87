package human

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// ParseSize parses a size of least to most bytes: 4096, 64K, 16M, 1G, 1T (powers of 1,024).
func ParseSize(text string, least, most int64) (int64, error) {
	digits := strings.TrimRight(text, "KMGTiBkb")
	unit := strings.TrimSuffix(strings.TrimSuffix(strings.ToUpper(text[len(digits):]), "B"), "I")
	shift, ok := map[string]int{"": 0, "B": 0, "K": 10, "M": 20, "G": 30, "T": 40}[unit]
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || !ok {
		return 0, fmt.Errorf("%q is not a size, such as 4096, 64K or 16M", text)
	}
	if n < 0 || n > most>>shift || n<<shift < least {
		return 0, fmt.Errorf("%q: want %d to %s bytes", text, least, Size(most))
	}
	return n << shift, nil
}

// Size is the inverse of [ParseSize].
func Size(n int64) string {
	units := []string{"", "K", "M", "G", "T"}
	for n > 0 && n%1024 == 0 && len(units) > 1 {
		n, units = n/1024, units[1:]
	}
	return strconv.FormatInt(n, 10) + units[0]
}

// ParseAge parses a duration in the syntax of [ParseDuration], optionally preceded by a number of days: 90s, 7d,
// 1d12h. The result is not negative.
func ParseAge(text string) (time.Duration, error) {
	days, rest, found := strings.Cut(text, "d")
	if !found {
		days, rest = "0", text
	}
	n, daysErr := strconv.ParseUint(days, 10, 16)
	d, err := ParseDuration(cmp.Or(rest, "0"))
	if daysErr != nil || err != nil || text == "" {
		return 0, fmt.Errorf("%q is not a duration, such as 90s, 30min, 24h or 7d; give months and years in days", text)
	}
	d += time.Duration(n) * day
	if d < 0 {
		return 0, fmt.Errorf("%q: want a positive duration", text)
	}
	return d, nil
}

// ParseDuration is [time.ParseDuration], but also accepts the unit min, which cannot be mistaken for months.
func ParseDuration(text string) (time.Duration, error) {
	// Only a number may follow the unit. Otherwise 6mins would become 6ms.
	if before, after, ok := strings.Cut(text, "min"); ok && (after == "" || '0' <= after[0] && after[0] <= '9') {
		text = before + "m" + after
	}
	return time.ParseDuration(text)
}

// Age is the inverse of [ParseAge].
func Age(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d%day == 0 && d/day <= math.MaxUint16:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

// Bytes formats a size in decimal units: "14.2 MB".
func Bytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	value, units := float64(n)/1000, "kMGTPE"
	for value >= 999.95 {
		value /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.1f %cB", value, units[0])
}
