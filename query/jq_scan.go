package query

import (
	"cmp"
	"math"

	"example.com/jlq/internal/record/jq"
)

// projectsInScan reports whether the workers of a scan can run the jq program and format its results.
func (r *run) projectsInScan() bool {
	return r.form.format != nil && r.Take.kind == takeAll && !r.JQ.program.Speaks() && r.JQ.maxScanWorkers() >= 2
}

// maxScanWorkers returns the most workers for a scan that runs the jq program. Their buffered output counts against
// JQOptions.MaxMemory, which measures the whole heap. A scan holds the output of two tasks (batches of records) for
// each worker, and of two more.
func (j *JQ) maxScanWorkers() int {
	const taskMemory = maxTaskText * 3 / 2 // A task holds its text, spare capacity and entries.
	tasks := cmp.Or(j.opts.MaxMemory, jq.DefaultMemory) / taskMemory
	return int(min(tasks/2-1, math.MaxInt))
}

// jqOutcome is what the jq program produced for a row when a scan's worker ran it.
type jqOutcome struct {
	results uint64 // the number of results, if the row stands for many matches
	err     error  // the program's error on a single record; if set, the program need not run on it again
}

// maxScanResults is the most jq results that a scan's worker formats for one record.
const maxScanResults = 16 << 10

// addResults runs the jq program on t.rec, and adds the formatted results to a bulk row, which holds the output of many
// matches. It returns false if the record must instead become a row of its own, on which a later stage of the query
// runs the program. If it also returns an error, the program failed before any result, and that stage only has to
// report the error.
func (t *task) addResults() (added bool, err error) {
	r := t.run
	// A program that is not Direct is interpreted by gojq, which is slow. Leave it to the parallel jq stage if this
	// task cannot format the results, since the program would then run twice, or if only one goroutine scans this
	// input.
	cannotPrint := t.format == nil || len(t.data) > maxTaskText
	if t.jqEnded || !r.JQ.program.Direct() && (cannotPrint || t.in.sequential()) {
		return false, nil
	}
	if t.runner == nil {
		t.runner = r.jq.newRunner()
	}
	line, text, results := t.rec.Data, t.data, uint64(0)
	added = true
	err = t.runner.Run(t.in.ctx, r.jq.input(&t.rec), func(result []byte) bool {
		added = t.format != nil && len(text) <= maxTaskText && results < maxScanResults
		if added {
			t.rec.Data = result
			text, added = t.format(text, &t.rec, false)
			results++
		}
		return added
	})
	t.rec.Data = line
	switch err.(type) {
	case *jq.LimitError, *jq.Halt:
		t.jqEnded = true
	}
	if len(text) > maxTaskText || results == maxScanResults {
		// The program may produce results forever. Running it on later records here would only delay the output of this one.
		t.jqEnded = true
	}
	switch {
	case err != nil && results == 0:
		return false, err
	case err != nil || !added:
		return false, nil // The jq stage runs the program again, to keep results and messages in order.
	}
	t.data = text
	t.addBulk(1)
	t.entries[len(t.entries)-1].jq.results += results
	return true, nil
}
