package query

import (
	"cmp"
	"math"

	"example.com/jlq/internal/record/jq"
)

// projectsInScan reports whether the workers of a scan can run the program and format its results.
func (r *run) projectsInScan() bool {
	return r.form.format != nil && r.Take.kind == takeAll && !r.JQ.program.Speaks() && r.JQ.maxScanWorkers() >= 2
}

// maxScanWorkers returns the most workers for a scan that runs the program. The text that they hold
// counts against JQOptions.MaxMemory, which measures the whole heap. A scan holds two tasks for each
// worker, and two more.
func (j *JQ) maxScanWorkers() int {
	const taskMemory = maxTaskText * 3 / 2 // A task holds its text, spare capacity and entries.
	tasks := cmp.Or(j.opts.MaxMemory, jq.DefaultMemory) / taskMemory
	return int(min(tasks/2-1, math.MaxInt))
}

// jqOutcome is what the jq program produced for a row when a scan's worker ran it.
type jqOutcome struct {
	results uint64 // how many results a bulk row has
	err     error  // the program's error on a single record, which then need not be run again
}

// maxScanResults is the most results of one record that a scan formats.
const maxScanResults = 16 << 10

// addResults runs the jq program on t.rec, and adds the formatted results to a bulk row. It returns
// false if the record must instead go to the jq stage as a row of its own. If it also returns an
// error, the program failed before any result, and that stage only has to report it.
func (t *task) addResults() (added bool, err error) {
	r := t.run
	// A program that cannot run directly on the stored bytes is interpreted by gojq. That is too slow
	// to risk running it twice, or to run it on the one goroutine that scans a sequential input.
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
		// The results may have no end. Running the program on later records would only delay them.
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
