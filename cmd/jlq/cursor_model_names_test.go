package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// furtherNames continues each of the namingSchemes beyond its three names. Between braces is a layout for the date,
// or the number of the first further file. If shifts is set, each rotation renames all files, and the number is an age.
var furtherNames = map[string]struct {
	template string
	shifts   bool
}{
	"logrotate":               {"app.log.{3}", true},
	"logrotate delaycompress": {"app.log.{3}.gz", true},
	"logrotate dateext":       {"app.log-{20060102}.gz", false},
	"logrotate day first":     {"app.log-{02-01-2006}", false},
	"newsyslog":               {"app.log.{2}.gz", true},
	"Docker":                  {"3f9a-json.log.{3}", true},
	"kubelet":                 {"0.log.{20060102}-100000", false},
	"lumberjack":              {"app-{2006-01-02}T10-00-00.000.log", false},
	"Caddy":                   {"app-{2006-01-02}T10-00-00.000-size.log.gz", false},
	"pm2":                     {"api-out__{2006-01-02}_00-00-00.log", false},
	"Python":                  {"app.log.{2006-01-02}_00", false},
	"loguru":                  {"app.{2006-01-02}_10-00-00_000001.log", false},
	"spdlog":                  {"app.{3}.log", true},
	"MongoDB":                 {"mongod.log.{2006-01-02}T10-00-00", false},
	"Log4j index":             {"app-{3}.log", false},
	"Log4j month first":       {"app-{01-02-2006}-1.log.gz", false},
	"java.util.logging":       {"java{3}.log", true},
	"rotating-file-stream":    {"{20060102}-0000-01-app.log", false},
	"winston tailable":        {"app{3}.log", true},
	"winston":                 {"app{3}.log", false},
	"winston maxFiles":        {"app{12}.log", false},
	"winston daily":           {"app-{2006-01-02}.log", false},
	"winston day first":       {"app-{02-01-2006}.log", false},
	"file-stream-rotator":     {"app.log.{3}", false},
	"pino-roll":               {"app.{4}.log", false},
	"pino-roll date":          {"app.{2006-01-02}.1.log", false},
	"pino-roll suffix":        {"app.log.{12}", false},
	"Serilog":                 {"log_{003}.json", false},
	"Serilog daily":           {"log{20060102}.json", false},
	"rotatelogs":              {"access.{17989}34400", false},
	"PostgreSQL":              {"pg-{2006-01-02}_000000.json", false},
	"day of the month":        {"app-{02}.log", false},
}

var nameTemplate = regexp.MustCompile(`^(.*)\{(.+)\}(.*)$`)

// path returns where the file of a generation belongs after the log's rotations so far.
func (l *modelLog) path(generation int) string {
	s := namingSchemes[l.scheme]
	names, further := strings.Fields(s.names), furtherNames[s.program]
	dir := l.dir
	if l.oldDir != "" && generation < l.rotations {
		dir = l.oldDir
	}
	i := generation
	if further.shifts {
		slices.Reverse(names)
		i = l.rotations - generation
	} else if s.renames && generation == l.rotations {
		return dir + "/" + l.prefix + names[2]
	} else if s.renames {
		names = names[:2]
	}
	if i < len(names) {
		return dir + "/" + l.prefix + names[i]
	}
	i -= len(names)
	parts := nameTemplate.FindStringSubmatch(further.template)
	field := time.Date(2027, 1, 3+i, 0, 0, 0, 0, time.UTC).Format(parts[2])
	if first, err := strconv.Atoi(parts[2]); err == nil && !strings.Contains(parts[2], "2006") {
		field = fmt.Sprintf("%0*d", len(parts[2]), first+i)
	}
	return dir + "/" + l.prefix + parts[1] + field + parts[3]
}
