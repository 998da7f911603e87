package notice

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/jlq/internal/base/human"
)

// Remedy is advice, or a part of it, in the words of each interface. An interface whose text is empty gives no advice.
type Remedy struct {
	Flags      string // for the command, as in "use --sort level"
	Parameters string // for the server, as in "pass sort=level"

	library string   // for the logger of a Go program, as in "set TimeRange.Scan"; only [RemedyFor] sets it
	options []option // the options that the advice names
}

// option is the name of a flag without its dashes, and the suggested value, if there is one.
type option struct{ name, value string }

// String returns the advice for the command, which is also what the Error method of an error says.
func (r Remedy) String() string { return r.Flags }

// Option names an option and its value, as in "--time-field ts" or "time_field=ts". If value is empty, it gives only the name.
func Option(name, value string) Remedy {
	r := Remedy{Flags: "--" + name, Parameters: strings.ReplaceAll(name, "-", "_"), options: []option{{name, value}}}
	if value != "" {
		r.Flags += " " + human.ShellQuote(value)
		r.Parameters += "=" + human.ShellQuote(value)
	}
	return r
}

// Switch names an option that is either on or off, as in "--scan" or "scan=true".
func Switch(name string) Remedy {
	r := Option(name, "")
	r.Parameters += "=true"
	return r
}

// Use asks for an option, as in "use --sort level" or "pass sort=level".
func Use(option Remedy) Remedy {
	return Remedyf("%s %s", Remedy{Flags: "use", Parameters: "pass"}, option)
}

// Add asks for one more option, as in "add --scan" or "pass scan=true".
func Add(option Remedy) Remedy {
	return Remedyf("%s %s", Remedy{Flags: "add", Parameters: "pass"}, option)
}

// Remedyf formats advice like [fmt.Sprintf]. An argument that is a Remedy is worded for each interface.
func Remedyf(layout string, args ...any) Remedy {
	r := Remedy{Flags: fmt.Sprintf(layout, args...)}
	forServer := slices.Clone(args)
	for i, arg := range args {
		if part, ok := arg.(Remedy); ok {
			forServer[i] = part.Parameters
			r.options = append(r.options, part.options...)
		}
	}
	r.Parameters = fmt.Sprintf(layout, forServer...)
	return r
}

// Join puts separator between the parts.
func Join(parts []Remedy, separator string) (joined Remedy) {
	for i, part := range parts {
		if i > 0 {
			part = Remedyf("%s%s%s", joined, separator, part)
		}
		joined = part
	}
	return joined
}

// RemedyFor returns the advice that follows from the code of n. Most codes have none. For damage, the command
// words its own, which depends on the kind of log.
func RemedyFor(n *Notice) (r Remedy) {
	switch {
	case IsDamage(n.Code):
		r.Parameters = VerifyHint
		r.library = "run 'jlq verify' on the log for details, 'jlq repair --from COPY' to restore a partition's records, or 'jlq repair' to preview a repair"
	case n.Code == TimeScanned:
		if cause, ok := errors.AsType[*Preventable](n); ok {
			r.Flags = "if the file is in time order, add --slack (see 'jlq help time'); in any order, run: " + cause.Command
			r.Parameters = "for faster searches, run: " + cause.Command
			r.library = "if the file is in time order, set TimeRange.Slack; in any order, run: " + cause.Command
		}
	case n.Code == TimeUnordered:
		const purpose = "to select each record by its own timestamp, "
		r.Flags = purpose + "use 'jlq cat' with --since or --until"
		r.Parameters = purpose + "pass since or until"
		r.library = purpose + "use Log.Between or Query.Times"
	case n.Code == LineUnfinished:
		r.Flags = "to read it anyway, pipe the file to jlq"
	}
	return r
}

// VerifyHint is the server's advice for a damaged log. It does not name repair, which does not apply to every log.
const VerifyHint = "run 'jlq verify' on the log for details and a remedy"
