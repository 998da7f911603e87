package notice

// Code identifies a kind of [Notice]. Released codes do not change. 'jlq help warnings' explains each.
type Code string

// Records are bad. The reader's or the query's policy decides at each one whether the read fails, so the notice
// comes only from a read that goes on.
const (
	ChecksumMismatch Code = "checksum_mismatch"
	NULByte          Code = "nul_byte"
	RecordsDamaged   Code = "records_damaged"
	SegmentMissing   Code = "segment_missing"
	RecordInvalid    Code = "record_invalid"
	RecordTooLarge   Code = "record_too_large"
	JQFailed         Code = "jq_failed"
)

// The result has a gap: records are known to be lost, left out or misread. See [IsGap].
const (
	RecordsTrimmed  Code = "records_trimmed"
	RecordsLost     Code = "records_lost"
	LinesUnindexed  Code = "lines_unindexed"
	InputIncomplete Code = "input_incomplete"
	ValuesOmitted   Code = "values_omitted"
	RecordsWrapped  Code = "records_wrapped"
	EncodingMixed   Code = "encoding_mixed"
	LevelUnusable   Code = "level_unusable"
	TimeUnreadable  Code = "time_unreadable"
	OrderWrong      Code = "order_wrong"
)

// A file beside the records is damaged.
const (
	IndexMismatch       Code = "index_mismatch"
	MetadataDamaged     Code = "metadata_damaged"
	ChecksumsUnreadable Code = "checksums_unreadable"
)

// The read has left out something that need not belong to the result.
const (
	RecordsMissed   Code = "records_missed"
	LineUnfinished  Code = "line_unfinished"
	PartitionHidden Code = "partition_hidden"
	FileOmitted     Code = "file_omitted"
	FieldsOmitted   Code = "fields_omitted"
	BlankLine       Code = "blank_line"
)

// The result rests on a guess, or the query may not mean what was intended.
const (
	InputAmbiguous     Code = "input_ambiguous"
	TimeUnordered      Code = "time_unordered"
	TimeUncertain      Code = "time_uncertain"
	LevelUncertain     Code = "level_uncertain"
	FieldAbsent        Code = "field_absent"
	FilterDoubtful     Code = "filter_doubtful"
	PatternDoubtful    Code = "pattern_doubtful"
	OrderDoubtful      Code = "order_doubtful"
	TypesMixed         Code = "types_mixed"
	RangeBeyondEnd     Code = "range_beyond_end"
	PositionUnverified Code = "position_unverified"
	CountEstimated     Code = "count_estimated"
	RecordsPassed      Code = "records_passed"
)

// The read has found another way to the same result.
const (
	IndexIgnored       Code = "index_ignored"
	IndexAwaited       Code = "index_awaited"
	SearchIndexIgnored Code = "search_index_ignored"
	TimeScanned        Code = "time_scanned"
	FileRotated        Code = "file_rotated"
	ColumnRenamed      Code = "column_renamed"
	FlagIgnored        Code = "flag_ignored"
)

// A printed FILE:LINE may not lead an editor to its record.
const (
	LocationInexact  Code = "location_inexact"  // the line or column is not that of the input
	LocationIndirect Code = "location_indirect" // they are, but FILE is not a plain text file
)

// PatternLogfmt means that a pattern matches a line of logfmt, but not its JSON form, which is what a query searches.
// It is a remark about an argument, so it does not count as affecting the result.
const PatternLogfmt Code = "pattern_logfmt"

// These are remarks on a result that is as documented, but may be unexpected.
const (
	RecordKept  Code = "record_kept"  // a line that is not JSON is part of the result, because nothing parses it
	CellsQuoted Code = "cells_quoted" // cells of a table got a leading quote
)

// OutputOmitted means that a command does not read a log because it prints to it.
const OutputOmitted Code = "output_omitted"

// DeadLettersKept means that a mirror's copy holds dead letters that its source has deleted.
const DeadLettersKept Code = "dead_letters_kept"

// ErasedKept means that a mirror's copy holds records that its source has erased.
const ErasedKept Code = "erased_kept"

// harmless reports whether the result is right and complete despite the problem.
func (c Code) harmless() bool {
	switch c {
	case ChecksumsUnreadable, BlankLine, IndexIgnored, IndexAwaited, SearchIndexIgnored, TimeScanned, FileRotated, ColumnRenamed, FlagIgnored,
		DeadLettersKept, ErasedKept, LocationIndirect, OutputOmitted, PatternLogfmt, RecordKept, CellsQuoted:
		return true
	}
	return false
}

// recurs reports whether the code stands for an event, which no second read can meet again.
// Two such notices are two events, even if they read the same.
func (c Code) recurs() bool {
	switch c {
	case RecordsMissed, RecordsLost, InputIncomplete, FileOmitted, FileRotated, IndexAwaited:
		return true
	}
	return false
}

// IsDamage reports whether a code is about damage to a stored log.
func IsDamage(c Code) bool {
	switch c {
	case ChecksumMismatch, NULByte, IndexMismatch, MetadataDamaged, RecordsDamaged, SegmentMissing:
		return true
	}
	return false
}
