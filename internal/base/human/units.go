package human

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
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

// ParseAge parses a duration such as 90s, 30min, 1.5d or 1w2d3h. It is the syntax of [time.ParseDuration], optionally
// preceded by weeks and by days of 24 hours. The unit min is m, but cannot be mistaken for months. The result is not negative.
func ParseAge(text string) (time.Duration, error) {
	rest, negative := strings.CutPrefix(text, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	age, ok := parseUnsignedAge(rest)
	switch {
	case !ok:
		return 0, fmt.Errorf("%q is not a duration, such as 90s, 30min, 24h, 7d or 2w; give months and years in days", text)
	case negative && age != 0:
		return 0, fmt.Errorf("%q: want a positive duration", text)
	}
	return age, nil
}

// parseUnsignedAge is [ParseAge] for a text without a sign. It fails if the result would overflow.
func parseUnsignedAge(text string) (age time.Duration, ok bool) {
	if text == "" || strings.ContainsAny(text, "+-") {
		return 0, false
	}
	for _, unit := range [...]struct {
		name  string
		hours time.Duration
	}{{"w", 7 * 24}, {"d", 24}} {
		number, rest, found := strings.Cut(text, unit.name)
		if !found {
			continue
		}
		asHours, err := time.ParseDuration(number + "h")
		if err != nil || strings.Trim(number, "0123456789.") != "" || asHours > (math.MaxInt64-age)/unit.hours {
			return 0, false
		}
		age += asHours * unit.hours
		text = rest
	}
	// Only a number may follow the unit. Otherwise 6mins would become 6ms.
	if before, after, found := strings.Cut(text, "min"); found && (after == "" || '0' <= after[0] && after[0] <= '9') {
		text = before + "m" + after
	}
	short, err := time.ParseDuration(cmp.Or(text, "0"))
	return age + short, err == nil && short <= math.MaxInt64-age
}

var zeroAge = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(-0[a-z]+|\b0 ?[a-z]+ ago)"?$`) })

// EndsInZeroAge reports whether text ends with a relative time such as -0d or "0 days ago", as after an empty variable.
func EndsInZeroAge(text string) bool { return zeroAge().MatchString(text) }

// Age is the inverse of [ParseAge].
func Age(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d%day == 0 && d/day <= math.MaxUint16: // Earlier releases, which read stored ages too, accept no more days.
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
