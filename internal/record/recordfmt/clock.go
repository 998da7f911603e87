package recordfmt

import (
	"bytes"
	"slices"
	"time"
)

// clock formats the times of the log format, as in "2006-01-02 15:04:05.000Z07:00".
// [time.Time.AppendFormat] is slow, so clock keeps the last text and replaces the digits that change.
type clock struct {
	text     []byte
	point    int   // the position of the decimal point in text
	unix     int64 // the second that text shows, in Unix time
	midnight int64 // the start of that day, in Unix time
	offset   int   // the zone's offset from UTC at that time, in seconds
}

// append appends t in zone, which must be the same in every call.
func (c *clock) append(dst []byte, t time.Time, zone *time.Location) []byte {
	if t.Unix() != c.unix || c.text == nil {
		c.set(t.In(zone))
	}
	fraction := len(dst) + c.point + 1
	dst = append(dst, c.text...)
	ms := uint32(t.Nanosecond()) / 1e6
	dst[fraction] = '0' + byte(ms/100)
	putTwoDigits(dst[fraction+1:], ms%100)
	return dst
}

// set makes the text show t, apart from the fraction.
func (c *clock) set(t time.Time) {
	const secondsPerDay = 24 * 60 * 60
	c.unix = t.Unix()
	_, offset := t.Zone()
	if second := uint64(c.unix - c.midnight); second < secondsPerDay && offset == c.offset && c.text != nil {
		digits := c.text[c.point-len(time.TimeOnly):]
		putTwoDigits(digits, uint32(second)/3600)
		putTwoDigits(digits[3:], uint32(second)/60%60)
		putTwoDigits(digits[6:], uint32(second)%60)
		return
	}
	h, m, s := t.Clock()
	c.midnight, c.offset = c.unix-int64(h*3600+m*60+s), offset
	c.text = t.AppendFormat(c.text[:0], time.RFC3339) // the only layout with a fast path
	gap := bytes.IndexByte(c.text, 'T')
	c.text[gap] = ' '
	c.point = gap + 1 + len(time.TimeOnly)
	c.text = slices.Insert(c.text, c.point, '.', '0', '0', '0')
}

func putTwoDigits(dst []byte, n uint32) { dst[1], dst[0] = '0'+byte(n%10), '0'+byte(n/10) }
