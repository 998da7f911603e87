package bench

import "testing"

// BenchmarkHourOfFile counts the records of one hour in a plain file. It has no stored times, so both programs read all of it.
func BenchmarkHourOfFile(b *testing.B) {
	const since, until = "2026-01-01T01:00:00Z", "2026-01-01T02:00:00Z"
	newDataset(newFixtures(b), shapes[0], *queryRecords).run(b, task{"hour", []command{
		duckDB(exactOutput, "ts: 'TIMESTAMP'", "SELECT count(*) FROM records WHERE ts >= '"+since+"' AND ts < '"+until+"'"),
		jlqCommand("jlq-file", exactOutput, "count", "--since", since, "--until", until, "$file"),
	}})
}
