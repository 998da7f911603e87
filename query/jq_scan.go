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

// maxScanWorkers limits the workers of a scan that runs the program. Their text counts against
// gojq's memory limit, so it must leave room. A scan has two tasks for each worker, and two more.
func (j *JQ) maxScanWorkers() int {
	const taskMemory = maxTaskText * 3 / 2 // its text, with spare capacity, and its entries
	tasks := cmp.Or(j.opts.MaxMemory, jq.DefaultMemory) / taskMemory
	return int(min(tasks/2-1, math.MaxInt))
}

// jqOutcome is what the program did with the matches of a row in a scan.
type jqOutcome struct {
	results uint64 // how many results a bulk row has
	err     error  // the program failed on a single record, and need not run again
}

// maxScanResults is the most results of one record that a scan formats.
const maxScanResults = 16 << 10

// addResults adds the text of the program's results for t.rec to a bulk row. It returns false
// if the record has to reach run.project as a row of its own. err is then for jqOutcome.
func (t *task) addResults() (added bool, err error) {
	r := t.run
	// gojq is too slow to run twice, or on the one goroutine that scans a sequential input.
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
		t.jqEnded = true // the results may have no end, and must not wait for those of later records
	}
	switch {
	case err != nil && results == 0:
		return false, err
	case err != nil || !added:
		return false, nil // run.project runs it again, to keep results and messages in order
	}
	t.data = text
	t.addBulk(1)
	t.entries[len(t.entries)-1].jq.results += results
	return true, nil
}
