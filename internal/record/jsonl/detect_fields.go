package jsonl

import (
	"slices"
	"strings"
	"sync"
)

// The tables in this file list the fields that loggers write. If a record has
// several fields with the same role, the one listed first wins. A name with dots
// matches both a key with dots and a path through objects and arrays.

// standardTimes are the only time fields in which any number is a time.
var standardTimes = [...]string{"ts", "time", "timestamp", "@timestamp"}

const (
	otlpLog    = "resourceLogs.scopeLogs.logRecords."
	otlpMetric = "resourceMetrics.scopeMetrics.metrics."
)

var timeFields = lazyFieldTree([]fieldRow{
	{names: strings.Join(standardTimes[:], " ")},
	{names: "@t Timestamp"},                                                        // Serilog, .NET
	{names: "t T"},                                                                 // MongoDB, zap in development
	{names: "datetime asctime record.time.timestamp"},                              // Monolog, Python, Loguru
	{names: "instant timeMillis"},                                                  // Log4j
	{names: "__REALTIME_TIMESTAMP"},                                                // journald
	{names: "msec time_iso8601 time_local"},                                        // nginx
	{names: "eventTime EventTime"},                                                 // CloudTrail, NXLog
	{names: "stageTimestamp requestReceivedTimestamp"},                             // Kubernetes audit, which is written in stage order
	{names: "timestampSeconds receiveTimestamp"},                                   // Google Cloud
	{names: "timeStamp eventTimestamp event_timestamp TimeGenerated CreationTime"}, // Azure
	{names: "TimeCreated"},                                                         // PowerShell
	{names: "EdgeStartTimestamp StartUTC"},                                         // Cloudflare, Traefik
	{names: "timeUnixNano time_unix_nano observedTimeUnixNano observed_timestamp ObservedTimestamp"}, // OpenTelemetry
	{under: otlpLog, names: "timeUnixNano observedTimeUnixNano"},
	{under: "resourceSpans.scopeSpans.spans.", names: "startTimeUnixNano events.timeUnixNano"},
	{under: otlpMetric, names: `sum.dataPoints.timeUnixNano gauge.dataPoints.timeUnixNano summary.dataPoints.timeUnixNano
		histogram.dataPoints.timeUnixNano exponentialHistogram.dataPoints.timeUnixNano`},
	{names: "Time TimeStamp DateTime dateTime date_time _time @time event_time log_time logged_at"},
	{names: "ISODATE"}, // syslog-ng
	{role: fallbackTimeRole, names: "created created_at createdAt CreationDate event.created properties.time date Date"},
})

var entryFields = lazyFieldTree([]fieldRow{
	{role: levelRole, names: "@l levelname level_name LevelDisplayName"}, // Serilog, Python, Monolog, PowerShell
	{role: levelRole, names: "levelno", scale: pythonScale},
	{role: levelRole, names: "level lvl", scale: defaultScale},
	{role: levelRole, names: "severity", scale: googleScale},
	{role: levelRole, names: "log.level loglevel logLevel log_level @level Level", scale: defaultScale},
	{role: levelRole, names: "LogLevel", scale: dotnetScale},
	{role: levelRole, names: "error_severity record.level.name"}, // PostgreSQL, Loguru
	{role: levelRole, names: "severityText SeverityText severity_text severityNumber SeverityNumber severity_number Severity", scale: otelScale},
	{role: levelRole, under: otlpLog, names: "severityText severityNumber", scale: otelScale},
	{role: levelRole, names: "severityLevel SeverityLevel", scale: fiveStepScale}, // Application Insights
	{role: levelRole, names: "level_value", scale: logbackScale},
	{role: levelRole, names: "s L"}, // MongoDB, zap in development
	{role: levelRole, names: "PRIORITY log.syslog.severity.code", scale: syslogScale},
	{role: levelRole, names: "@fields.level @fields.lvl jsonPayload.level", scale: defaultScale},
	// Other spellings of the names above
	{role: levelRole, names: "levelName LevelName level-name LEVELNAME LEVEL_NAME LEVEL log-level LOGLEVEL LOG_LEVEL SEVERITY errorSeverity"},
	{role: levelRole, names: "levelValue", scale: logbackScale},

	// These fields identify a logger whose "level" has its own scale.
	{role: pythonRole, names: "asctime funcName"},
	{role: scaleRole, names: "facility", scale: syslogScale},
	{role: scaleRole, names: "reqId", scale: fiveStepScale}, // Nextcloud
	{role: serilogRole, names: "@t"},
	{role: signatureRole, names: "time ts timestamp @timestamp T created pid hostname v err"},

	{role: messageRole, names: "formattedMessage msg message @message MESSAGE @m"},
	{role: messageRole, names: "short_message", scale: syslogScale}, // GELF
	{role: messageRole, names: "event fields.message @mt RenderedMessage Message MessageTemplate M record.message text"},
	{role: messageRole, names: "body Body body.stringValue Body.Value " + otlpLog + "body.stringValue"},            // OpenTelemetry
	{role: messageRole, names: "log @fields.message @fields.msg"},                                                  // Docker, Logstash
	{role: messageRole, names: "textPayload jsonPayload.message jsonPayload.msg protoPayload.methodName"},          // Google Cloud
	{role: messageRole, names: "resultDescription properties.message operationName operationName.value Operation"}, // Azure
	{role: messageRole, names: "eventName requestURI request"},                                                     // CloudTrail, Kubernetes audit, nginx

	{role: loggerRole, names: "logger logger_name log.logger target loggerName SourceContext Properties.SourceContext Category"},
	{role: callerRole, names: "caller source"},
})

// role is the meaning of a field.
type role uint8

const (
	timeRole         role = iota
	fallbackTimeRole      // a time that may belong to the subject of the record, not to the event
	levelRole
	scaleRole     // the field shows how the record's logger numbers its levels
	pythonRole    // the field suggests that Python wrote the record
	signatureRole // the field only helps to identify a logger
	serilogRole   // the field marks Serilog's compact format, which omits the level Information
	messageRole
	loggerRole
	callerRole
	parentRole // the field only contains other fields
	roles
)

// fieldRow lists field names that have the same role.
type fieldRow struct {
	role  role
	under string // a path, ending in a dot, to put before each name; may be empty
	names string // the field names, separated by white space
	// scale says how log levels are numbered. For a level field, it applies to that field. Any other field with a scale
	// identifies a logger, and scale applies to the level field of that logger.
	scale scale
}

// knownField is a node in a tree of the field names that loggers write.
type knownField struct {
	key       string
	role      role
	id        keyID // the key's number if it helps to identify a logger, and otherwise 0
	rank      int   // among fields with the same role, the lowest rank wins
	scale     scale
	secondary bool // the field holds a time of receipt, which may differ from that of the event
	// children is a hash table of the nested fields. Every key of every record is looked up, and a map
	// is too slow for that.
	children *[256]*knownField
	next     *knownField // the next field in the same bucket of the parent's table
}

// lazyFieldTree builds the tree on first use, so that it does not delay startup.
func lazyFieldTree(rows []fieldRow) func() *knownField {
	return sync.OnceValue(func() *knownField {
		root, rank := &knownField{}, 0
		for _, row := range rows {
			for name := range strings.FieldsSeq(row.names) {
				nested := root
				for key := range strings.SplitSeq(row.under+name, ".") {
					nested = nested.add(key)
				}
				for _, f := range []*knownField{nested, root.add(row.under + name)} {
					f.role, f.rank, f.scale = row.role, rank, row.scale
					f.secondary = strings.Contains(name, "eceive") || strings.Contains(name, "bserved")
					f.id = keyID(max(0, slices.Index(signatureKeys, row.under+name)))
				}
				rank++
			}
		}
		return root
	})
}

// add returns the child with the given key, creating it if necessary.
func (f *knownField) add(key string) *knownField {
	if f.children == nil {
		f.children = new([256]*knownField)
	}
	child := f.child([]byte(key))
	if child == nil {
		child = &knownField{key: key, role: parentRole}
		i := bucket([]byte(key))
		child.next, f.children[i] = f.children[i], child
	}
	return child
}

// child looks up a key, which may contain escapes. It returns nil for an unknown key.
func (f *knownField) child(key []byte) *knownField {
	// A known key has no character that needs an escape, so only a six-byte escape such as \u0061 can spell it.
	if len(key) >= 6 && slices.Contains(key[:len(key)-5], '\\') {
		var buf [64]byte
		key = AppendUnescaped(buf[:0], key)
	}
	return f.plainChild(key)
}

// plainChild is child for a key without escapes.
func (f *knownField) plainChild(key []byte) *knownField {
	if len(key) == 0 {
		return nil
	}
	for c := f.children[bucket(key)]; c != nil; c = c.next {
		if c.key == string(key) {
			return c
		}
	}
	return nil
}

func bucket(key []byte) byte { return byte(len(key))*17 + key[0]*5 + key[len(key)-1] }

// KeyRole reports what a top-level key, without its quotes, may decide about a record: its level, and its time or
// message.
func KeyRole(key []byte) (level, timeOrMessage bool) {
	t, f := timeFields().child(key), entryFields().child(key)
	return f != nil && (f.role == levelRole || f.role == pythonRole), t != nil && t.role != parentRole || f != nil && f.role == messageRole
}
