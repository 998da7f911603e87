package settings

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"
)

// tinyBytes is the size below which a number without a unit was probably meant as megabytes or gigabytes.
const tinyBytes = 16 << 10

// LacksUnit reports whether text is a size that is so small that its unit was probably forgotten.
func LacksUnit(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && 0 < n && n < tinyBytes
}

// Text is [Values.Get] for one setting in a message. It spells out the units that a command refuses to guess, as in 6min
// and 500B. Files keep the spelling of Get, because mirrors compare it and every release can read it.
func (c Values) Text(s Mask) string {
	text := c.Get(s)
	for _, f := range c.fields(s) {
		if _, isSize := f.value.(*int64); isSize && LacksUnit(text) {
			return text + "B"
		}
	}
	if strings.HasSuffix(text, "m") {
		return text + "in"
	}
	return text
}

// CheckAge rejects an age limit that a Go program gave in the named option, if it looks like a plain number of days or
// seconds. Such a limit would empty the log. The error matches [fs.ErrInvalid].
func CheckAge(option string, age time.Duration) error {
	if age <= 0 || age >= time.Second || age%time.Millisecond == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s is only %v, because a time.Duration counts nanoseconds; multiply it by a unit of at least a millisecond, such as 24*time.Hour for days",
		fs.ErrInvalid, option, age)
}

// CheckAges applies [CheckAge] to the ages of c that decide what retention drops.
func (c Values) CheckAges() error {
	if err := CheckAge("MaxAge", c.MaxAge); err != nil {
		return err
	}
	if err := CheckAge("MaxHeldAge", c.MaxHeldAge); err != nil {
		return err
	}
	if c.MaxSegments == 0 { // Short segments then drop nothing.
		return nil
	}
	return CheckAge("SegmentAge", c.SegmentAge)
}
