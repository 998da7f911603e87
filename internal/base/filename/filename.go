// Package filename owns the names of the files that jlq stores; see docs/format.md.
package filename

// Names of the files that describe a log or topic.
const (
	Partition = "partition.json"
	Topic     = "topic.json"
	TopicLock = "topic.json.lock" // is created before topic.json, and stays
	Config    = "jlq-config.json" // users may keep their own config.json with a log
	Offsets   = "offsets.json"
)

// Extensions of the files of a segment.
const (
	HashesExt = ".hashes"
	SearchExt = ".search"
)

// Names of the files of an audit log; see package merkle. A number follows each prefix.
const (
	Checkpoint      = "audit.checkpoint"
	SpareCheckpoint = "00000000000000000000.checkpoint" // sorts first, and older releases treat it as their own
	History         = "audit.history"
	TilesPrefix     = "audit.tiles"
	EdgePrefix      = "audit.edge-"
)
