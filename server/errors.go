package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"example.com/jlq/audit"
	"example.com/jlq/group"
	"example.com/jlq/internal/base/notice"
	"example.com/jlq/internal/record/compress"
	"example.com/jlq/internal/service/discover"
	"example.com/jlq/internal/service/ingest"
	"example.com/jlq/internal/storage/batches"
	"example.com/jlq/internal/storage/position"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
	"example.com/jlq/query"
	"example.com/jlq/reader"
	"example.com/jlq/topic"
)

// apiError is the status and body of an error response.
type apiError struct {
	status    int
	Message   string   `json:"error"`
	Reason    string   `json:"reason,omitempty"` // a stable code that tells the causes of one status apart
	Parameter string   `json:"parameter,omitempty"`
	Line      int      `json:"line,omitempty"`
	Column    int      `json:"column,omitempty"`
	Next      *uint64  `json:"next,omitempty"`
	Expired   []string `json:"expired,omitempty"`
	Stored    *stored  `json:"stored,omitempty"`
	Unknown   bool     `json:"unknown,omitempty"`
}

func (e *apiError) Error() string { return e.Message }

func failure(status int, format string, args ...any) *apiError {
	return &apiError{status: status, Message: fmt.Sprintf(format, args...)}
}

var errShutdown = &apiError{status: http.StatusServiceUnavailable, Message: "the server is shutting down"}

// statusClientClosed is nginx's status for a client that disconnected. Only metrics show it.
const statusClientClosed = 499

// classify converts an error of the library or the catalog to a response.
func classify(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	if errors.Is(err, discover.ErrShifted) {
		return errShifted
	}
	if gap, ok := errors.AsType[*notice.Notice](err); ok && errors.Is(err, query.ErrSkipped) {
		return gapFailure(gap)
	}
	e := &apiError{status: http.StatusInternalServerError, Message: notice.Terms{Parameters: true}.Render(err)}
	with := func(status int, hint string) *apiError {
		e.status, e.Message = status, e.Message+"; "+hint
		return e
	}
	if lost, ok := errors.AsType[*position.Error](err); ok {
		e.Reason = lost.Verdict.String()
	}
	if hasType[*group.StuckError](err) {
		e.status, e.Reason = http.StatusConflict, "stuck"
	}
	if conflict, ok := errors.AsType[*partition.ConflictError](err); ok {
		e.Next = &conflict.Next
		return with(http.StatusConflict, "nothing was stored")
	}
	if gone, ok := errors.AsType[*partition.RangeError](err); ok && gone.Gone() > 0 || hasType[*group.LostError](err) {
		e.status = http.StatusGone
		return e
	}
	switch {
	case errors.Is(err, context.Canceled):
		e.status = statusClientClosed
	case errors.Is(err, store.ErrUnavailable):
		e.status = http.StatusServiceUnavailable
	case errors.Is(err, reader.ErrErased):
		e.status, e.Reason = http.StatusGone, "erased"
	case errors.Is(err, partition.ErrKeyReused):
		e.status, e.Reason = http.StatusUnprocessableEntity, "key_reused"
	case errors.Is(err, partition.ErrNotAtomic):
		e.status, e.Reason = http.StatusBadRequest, "not_atomic"
		if errors.Is(err, batches.ErrTooLarge) || errors.Is(err, store.ErrTooLarge) {
			e.status = http.StatusRequestEntityTooLarge
		}
	case errors.Is(err, errNoLog):
		return with(http.StatusNotFound, "GET /v1/logs lists the topics, partitions and JSON-lines files")
	case errors.Is(err, store.ErrLink), errors.Is(err, store.ErrReadOnly):
		e.status = http.StatusForbidden
	case errors.Is(err, store.ErrNeedsFiles), errors.Is(err, errNotLines), undecodable(err):
		e.status = http.StatusUnprocessableEntity
	case errors.Is(err, store.ErrTooLarge):
		e.status = http.StatusRequestEntityTooLarge
	case errors.Is(err, query.ErrNoPartition):
		return with(http.StatusBadRequest, "use a record ID such as orders-0@42")
	case errors.Is(err, topic.ErrName):
		e.status = http.StatusBadRequest
	case hasType[*query.RecordError](err), errors.Is(err, partition.ErrTooLarge):
		return with(http.StatusUnprocessableEntity, "pass on_bad=skip to skip such records")
	case errors.Is(err, query.ErrTooManyGroups):
		e.Reason = "too_many_groups"
		return with(http.StatusUnprocessableEntity, "use fewer fields or longer buckets, or select fewer records")
	case errors.Is(err, query.ErrMemoryLimit):
		return with(http.StatusUnprocessableEntity, "narrow the range with since or offset; for sort or related, add where; for sort, pass a smaller limit")
	case errors.Is(err, reader.ErrNoTime):
		e.status, e.Reason = http.StatusUnprocessableEntity, "no_time"
	case errors.Is(err, partition.ErrForeignFormat):
		e.status = http.StatusUnprocessableEntity
	case hasType[*partition.SegmentAwayError](err): // Its message names the remedy.
		e.status = http.StatusInternalServerError
	case hasType[*partition.CorruptError](err), errors.Is(err, partition.ErrIndexMismatch):
		if !notice.HasRemedy(err) {
			return with(http.StatusInternalServerError, notice.VerifyHint)
		}
		e.status = http.StatusInternalServerError
	case errors.Is(err, group.ErrNotRegistered), hasType[*topic.PartitionError](err), hasType[*partition.RangeError](err),
		errors.Is(err, query.ErrTooFew), errors.Is(err, audit.ErrNotAudit), errors.Is(err, group.ErrHidden), errors.Is(err, fs.ErrNotExist):
		e.status = http.StatusNotFound
	case hasType[*group.HeldError](err):
		return with(http.StatusConflict, "stop that consumer first")
	case errors.Is(err, partition.ErrLocked):
		return with(http.StatusConflict, "stop the other process, or run it with --shared")
	case errors.Is(err, partition.ErrNoKey), errors.Is(err, partition.ErrWrongKey):
		return with(http.StatusConflict, "start the server with the log's --signing-key")
	case hasType[*topic.RefusedError](err), errors.Is(err, topic.ErrNoPartition), errors.Is(err, audit.ErrUnsigned),
		errors.Is(err, group.ErrLogTruncated), errors.Is(err, group.ErrNoRecord), errors.Is(err, ingest.ErrHidden), errors.Is(err, errNameTaken),
		errors.Is(err, errTooManyLogs), errors.Is(err, position.ErrDiverged):
		e.status = http.StatusConflict
	case store.NoSpace(err):
		e.status = http.StatusInsufficientStorage
	}
	return e
}

// hasType reports whether err is or wraps an E.
func hasType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// undecodable reports whether err means that the rest of a file cannot be decompressed or converted.
func undecodable(err error) bool {
	return errors.Is(err, query.ErrMalformed) || errors.Is(err, compress.ErrWindow)
}
