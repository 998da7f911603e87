package query

import (
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/reader"
)

// gapError is the [ErrSkipped] of a query whose result has a gap, as [notice.IsGap] defines it.
type gapError struct{ cause *reader.Notice }

func (e gapError) Error() string        { return e.cause.Error() }
func (e gapError) Unwrap() error        { return e.cause }
func (e gapError) Is(target error) bool { return target == ErrSkipped }

// failAtGap returns the error of a query that has met gaps. err is its outcome otherwise.
func (q *Query) failAtGap(gaps *notice.Gaps, err error) error {
	if cause := gaps.Cause(); cause != nil && q.OnBad != Skip && (err == nil || err == ErrSkipped) {
		return gapError{cause}
	}
	return err
}

// seeksGaps reports whether the query must look for records that it misreads, either to report them or to fail.
func (q *Query) seeksGaps() bool { return q.Notify != nil || q.OnBad != Skip }
