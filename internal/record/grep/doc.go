// Package grep finds the lines of a block that match a set of patterns:
//
//	m, err := grep.Compile([]string{`"level":"(error|fatal)"`}, nil)
//	for start, end := range m.Runs(block) {
//		use(block[start:end])
//	}
//
// # Patterns
//
// A pattern is a fixed string or a regular expression in the syntax of package
// regexp. It is matched against one line without its newline, so ^ and $ match at
// the ends of the line. A carriage return before the newline is part of the line.
// For ^ and Options.Line, a byte order mark is not, unless a pattern names it.
// Invalid UTF-8 is matched as U+FFFD, so it matches . and [^a] and does not hide
// the rest of the line.
//
// # Escapes
//
// A line matches if its stored text does, or one of the forms that [words.Decoder.Forms]
// gives by replacing JSON escapes. The stored text is searched first. Of the other
// lines, only those are decoded whose escapes and literals could make them match.
// Options.Stored turns decoding off.
//
// # Mistaken patterns
//
// A pattern always keeps its meaning. A [Watch] warns of one that matches nothing, but
// would match as literal text.
//
// # Search strategies
//
// There are four strategies, which give the same results. The fastest is first:
//
//   - Prefilter. A pattern requires some clauses, each of which is a choice among
//     a few literals. For example, (GET|PUT).*5\d\d requires GET or PUT, and also
//     5\d\d: a literal has a fixed length, but may contain classes. The block is
//     scanned for three bytes of each literal of the rarest clause. If a line has
//     the other clauses too, the DFA runs on the text around the literal. A
//     pattern that is just one clause needs no further matching.
//   - Literal set, if all patterns are literals. A hash filter reads a few bytes
//     at regular intervals, and a binary search verifies its candidates. No
//     regular expression is compiled, so there may be very many patterns.
//   - DFA. Its states are built on demand, and it runs across line boundaries.
//   - Package regexp, line by line, for patterns that need too many states.
//
// A search skips the prefilter if a sample of the data shows that it would be
// slower. It switches to package regexp if the DFA's state cache fills too often.
//
// [Matcher.Find] needs the bounds of each match, which the DFA does not know. A second automaton finds them.
//
// A Matcher is immutable and safe for concurrent use.
package grep
