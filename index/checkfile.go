package index

import (
	"context"
	"fmt"
)

// CheckFile runs [Check] on the index at indexPath and the file records, and changes
// neither. It returns at most [Options.MaxProblems] problems. If the index is missing,
// the error matches [io/fs.ErrNotExist].
func CheckFile(ctx context.Context, records, indexPath string, opts *Options) (Report, []Problem, error) {
	o := opts.withDefaults()
	p, err := openPair(o.FS, records, indexPath)
	if err != nil {
		return Report{}, nil, err
	}
	defer p.close()
	r := p.report()
	if p.idx == nil {
		return r, nil, p.missing
	}
	problems, err := p.check(ctx, &o, &r)
	if err != nil {
		return r, problems, fmt.Errorf("check index %s of %s: %w", indexPath, records, err)
	}
	return r, problems, nil
}

// check fills in r and returns the problems, at most o.MaxProblems.
func (p *pair) check(ctx context.Context, o *Options, r *Report) ([]Problem, error) {
	w := newWindow(p.recs, p.recsInfo.Size, blockSize)
	w.step = o.stepper(ctx, w.size)
	var problems []Problem
	if whole, rest := uint64(p.idxInfo.Size/EntrySize), p.idxInfo.Size%EntrySize; rest != 0 {
		problems = []Problem{{Kind: Partial, Offset: whole, Text: fmt.Sprintf("the index ends in %d bytes of entry %d", rest, whole)}}
	}
	r.Records = p.count()
	for problem, err := range w.check(ctx, p.idx, r.Records) {
		if err != nil {
			return problems, err
		}
		if len(problems) == o.MaxProblems {
			r.Stopped = true
			return problems, nil
		}
		problems = append(problems, problem)
	}
	// A last entry that is too large for a position is already among the problems.
	end, err := p.end()
	if err == nil {
		r.End = end
	}
	// If an entry is wrong, the last one may not be where the unindexed lines begin.
	if err == nil && (len(problems) == 0 || problems[len(problems)-1].Kind == Partial) {
		unindexed, last, err := w.lines(end)
		r.Behind, r.Tail = unindexed, r.size-last
		if err != nil {
			return problems, err
		}
	}
	o.Progress(w.size, w.size)
	return problems, p.checkUnchanged()
}
