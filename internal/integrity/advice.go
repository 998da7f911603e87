package integrity

import "example.com/jlq/internal/storage/segment"

// nextWriter is the subject of advice about what crash recovery will do.
const nextWriter = "the next writer to open the log "

// recovery predicts how crash recovery will treat the active segment.
type recovery struct {
	durable *int64 // it may quarantine the bytes from this position on; nil until needed
	cuts    bool   // there is an invalid line after durable
	keeps   uint64 // unindexed lines before that line
	refuses bool   // there is an invalid line before durable
}

func (l *Log) repairAdvice() string {
	return "run 'jlq repair " + l.Place.Path + "' to preview a repair"
}

// RebuildAdvice returns the advice for replacing the index of the edited plain file at path.
func RebuildAdvice(path string) string {
	return "run 'jlq index " + path + "' to rebuild the index; offsets shift after any inserted or deleted line"
}

// indexAdvice returns the advice for an index whose end is wrong. recovery describes what the next
// writer will do, if anything. Other mismatches need repairAdvice, because 'jlq index' checks only
// a sample of the entries.
func (c *classifier) indexAdvice(recovery string) string {
	switch {
	case c.Place.Bare:
		return "run 'jlq index " + c.Place.Path + "' to update the index"
	case c.active && recovery != "":
		return nextWriter + recovery
	}
	return c.repairAdvice()
}

// lineAdvice returns the advice for the invalid line at start. Most get none, because
// there can be millions of them.
func (c *classifier) lineAdvice(start int64) string {
	switch r := &c.recovery; {
	case r.cuts || c.meta == nil:
	case c.recoverable(start):
		r.cuts, r.keeps = true, max(c.unindexed.Records, 1)-1
		return c.whyHarmless() + "; " + nextWriter + "quarantines it and all later lines"
	default:
		r.refuses = true
	}
	return ""
}

// recoverable reports whether the bytes from start on were never guaranteed to survive
// a power loss, so that recovery may quarantine them.
func (c *classifier) recoverable(start int64) bool {
	if !c.active || c.meta == nil {
		return c.active
	}
	if c.recovery.durable == nil {
		durable, err := segment.DurableEnd(c.h, c.size, c.h.IdxInfo.Size, c.meta)
		c.fail(readError(c.h.Records, err))
		c.recovery.durable = &durable
	}
	return start >= *c.recovery.durable
}

// whyHarmless returns the reason why losing recoverable bytes breaks no guarantee.
func (c *classifier) whyHarmless() string {
	switch {
	case c.meta == nil:
		return "no durability guarantee covers it"
	case !c.syncsAlways():
		return "it was never synced, so sync mode " + c.meta.Sync + " does not guarantee it"
	case c.h.IdxInfo.Size == 0:
		return "without the index it is unknown whether it was acknowledged"
	}
	return "it was never acknowledged"
}
