package recordfmt

import "time"

// clock formats the times of the log format, as in "2006-01-02 15:04:05.000Z07:00".
// [time.Time.AppendFormat] is slow, so clock calls it only when the date or the zone
// offset changes.
type clock struct {
	midnight   int64 // the start of date, in Unix seconds
	offset     int   // of zone, in seconds
	date, zone []byte
}

func (c *clock) append(dst []byte, t time.Time) []byte {
	const secondsPerDay = 24 * 60 * 60
	_, offset := t.Zone()
	second := uint64(t.Unix() - c.midnight)
	if second >= secondsPerDay || offset != c.offset || c.date == nil {
		h, m, s := t.Clock()
		second = uint64(h*3600 + m*60 + s)
		c.midnight, c.offset = t.Unix()-int64(second), offset
		c.date, c.zone = t.AppendFormat(c.date[:0], "2006-01-02"), t.AppendFormat(c.zone[:0], "Z07:00")
	}
	h, m, s, ms := byte(second/3600), byte(second/60%60), byte(second%60), uint(t.Nanosecond())/1e6
	dst = append(append(dst, c.date...), ' ', '0'+h/10, '0'+h%10, ':', '0'+m/10, '0'+m%10, ':', '0'+s/10, '0'+s%10,
		'.', '0'+byte(ms/100), '0'+byte(ms/10%10), '0'+byte(ms%10))
	return append(dst, c.zone...)
}
