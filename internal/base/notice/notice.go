// Package notice describes the problems that do not stop a read, and removes their repeats. The code of a notice
// decides whether the read fails at its end; see [IsGap].
//
// The code that finds a problem describes it in a [Notice]. The command, the server and [Log]
// each pass their notices through a [Collector], and add the advice that [RemedyFor] gives for its code.
//
// That code does not know which interface will show the problem, so advice about an option is a [Remedy], not text:
//
//	err := Advise(problem, Remedyf("to sort by time, %s", Use(Option("sort", "time()"))))
//
// [Terms.Render] words it as "use --sort 'time()'" for the command, and as "pass sort='time()'" for the server. It leaves
// the advice out for a command that has no --sort. To add text to such an error, use [Errorf] instead of fmt.Errorf.
package notice

// Notice is a problem that does not stop a read. It must not be modified.
type Notice struct {
	Code          Code   // a stable name, such as "checksum_mismatch"
	Log           string // the path or URL of the partition or file
	From, To      uint64 // the offsets [From, To); equal if it concerns no particular records
	AffectsResult bool   // the result may be wrong or incomplete
	Err           error  // the description, which starts with the log or one of its files
}

// New returns a notice about no particular records. Its code determines AffectsResult.
func New(code Code, log string, err error) *Notice {
	return &Notice{Code: code, Log: log, AffectsResult: !code.harmless(), Err: err}
}

// Newf is like [New], and describes the problem as log, a colon and the formatted text.
func Newf(code Code, log, layout string, args ...any) *Notice {
	return New(code, log, Errorf("%s: %w", log, Errorf(layout, args...)))
}

// Error returns the description.
func (n *Notice) Error() string { return n.Err.Error() }

// Unwrap returns the cause.
func (n *Notice) Unwrap() error { return n.Err }

// Preventable is the cause of a notice that a command can prevent in later reads.
type Preventable struct {
	Err     error
	Command string // the shell command that prevents the problem
}

// Error returns the description, without the command.
func (p *Preventable) Error() string { return p.Err.Error() }
