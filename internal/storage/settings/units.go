package settings

import (
	"fmt"
	"log/slog"
	"time"

	"example.com/jlq/internal/base/notice"
)

// WarnOfUnit warns if the age limit that a Go program gave in the named option looks like a plain number of days or
// seconds. Such a limit empties the log, so without a logger the warning goes to [slog.Default].
func WarnOfUnit(logger *slog.Logger, log, option string, age time.Duration) {
	if age <= 0 || age >= time.Second || age%time.Millisecond == 0 {
		return
	}
	notice.OrDefault(logger).Warn(fmt.Sprintf("%s is only %v, because a time.Duration counts nanoseconds, so records expire at once; for days, multiply by 24*time.Hour", option, age), "log", log)
}
