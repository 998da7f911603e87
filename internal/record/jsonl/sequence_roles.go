package jsonl

import "slices"

// The detection of a record's level, message, logger and caller depends on little besides its keys: on the values of
// the level fields, and on whether some other values are strings. A Sequence caches the result for each combination of
// these. planRoles must therefore list every value that the detection depends on.

const (
	maxOutcomes   = 16 // the most results that are cached for one sequence of keys
	slotBits      = 6  // the hash table of outcomes is sparse, so that a search rarely takes a second step
	maxLevelWords = 4  // the most 8-byte words that the level values of a cached record may take
)

// Roles holds the level of a record, and the indexes of the members that hold its level, message,
// logger and caller. The index of a part that the record lacks is -1.
type Roles struct {
	Level                             Level
	Rival                             Level // a different level that the record may mean instead, or 0
	RawLevel, Message, Logger, Caller int8
	HasRaw                            bool // the record has a level field, even if its value is unknown
	// HasOther means that Rival comes from a second level field. Otherwise any Rival is what the same numeric level
	// means in another logging library.
	HasOther bool
}

// rolePlan caches which members of a JSON object hold the level, message, logger and caller, for records with the same
// keys. It lists, by index, the members whose values can change the answer.
type rolePlan struct {
	levels   []uint8              // members whose whole value matters
	texts    []uint8              // members for which only the type matters: string or not
	parents  []uint8              // members that may contain nested fields; the cache is not used for a record in which one does
	outcomes []outcome            // the answer for each combination of values seen so far
	slots    [1 << slotBits]uint8 // a hash table of indexes in outcomes, plus 1; 0 is a free slot
}

// outcome is the cached answer to which fields hold a record's level, message, logger and caller, for one combination
// of their values.
type outcome struct {
	// strings has a bit for each member of the JSON object that could be the message or a name, such as that of the
	// logger. The bit is set if the value is a string.
	strings uint64
	levels  levelWords
	roles   Roles
}

// levelWords holds the values of the level fields, each padded with at least one zero byte.
// Unlike an array, a struct stays in registers.
type levelWords struct{ a, b, c, d uint64 }

func planRoles(rec []byte, s *Structure) (p rolePlan) {
	hasLevel := false
	for i := range uint8(s.Len()) {
		f := entryFields().child(s.Key(rec, int(i)))
		if f == nil {
			continue
		}
		if f.children != nil || f.key == "MESSAGE" { // journalctl may write MESSAGE as an array
			p.parents = append(p.parents, i)
		}
		switch f.role {
		case levelRole:
			p.levels, hasLevel = append(p.levels, i), true
		case signatureRole:
			if f.id == keyV && !hasLevel {
				p.levels = append(p.levels, i)
			}
		case serilogRole, messageRole, loggerRole, callerRole:
			p.texts = append(p.texts, i)
		}
	}
	return p
}

// Roles returns the level of rec, and which of its members hold the level, message, logger and caller. The caller must
// not modify the result. It is nil if it cannot be cached, as when a nested field may hold one of these. The caller can
// then use [Sequence.Detect], which always works.
func (q *Sequence) Roles(rec []byte, s *Structure) *Roles {
	if q == nil {
		return nil
	}
	p := &q.roles
	for _, i := range p.parents {
		// Docker stores the application's record as a string.
		if value := rec[s.members[i][2]:]; isContainer(value[0]) || value[1] == '{' && StringIs(s.Key(rec, int(i)), "log") {
			return nil
		}
	}
	var strings uint64
	for _, i := range p.texts {
		strings <<= 1
		if rec[s.members[i][2]] == '"' {
			strings++
		}
	}
	var levels levelWords
	n := 0
	for _, i := range p.levels {
		for at, end := s.Value(rec, int(i)); at <= end; at += 8 {
			n++
			if n > maxLevelWords {
				return nil
			}
			levels = levelWords{wordAt(rec, at) & lowBytes(end-at), levels.a, levels.b, levels.c}
		}
	}
	slot := (levels.a + levels.b) * hashFactor >> (64 - slotBits)
	for ; p.slots[slot] != 0; slot = (slot + 1) % (1 << slotBits) {
		if o := &p.outcomes[p.slots[slot]-1]; o.levels == levels && o.strings == strings {
			return &o.roles
		}
	}
	if len(p.outcomes) == maxOutcomes {
		return nil
	}
	p.outcomes = append(p.outcomes, outcome{strings, levels, detectRoles(rec, s)})
	p.slots[slot] = uint8(len(p.outcomes))
	return &p.outcomes[len(p.outcomes)-1].roles
}

func isContainer(first byte) bool { return first == '{' || first == '[' }

// detectRoles runs the detector on a record in which only top-level members have roles.
func detectRoles(rec []byte, s *Structure) Roles {
	index := func(raw []byte) int8 {
		return int8(slices.IndexFunc(s.members[:s.Len()], func(m memberBounds) bool { return raw != nil && &rec[m[2]] == &raw[0] }))
	}
	e := s.Detect(rec)
	_, rival, raw, other := ReadLevel(rec, s)
	return Roles{e.Level, rival, index(e.RawLevel), index(e.Message), index(e.Logger), index(e.Caller), raw != nil, other != nil}
}

// Detect is like the function [Detect].
func (q *Sequence) Detect(rec []byte, s *Structure) Entry {
	if r := q.Roles(rec, s); r != nil {
		return Entry{r.Level, s.Raw(rec, int(r.RawLevel)), s.Raw(rec, int(r.Message)), s.Raw(rec, int(r.Logger)), s.Raw(rec, int(r.Caller))}
	}
	return s.Detect(rec)
}

// Level returns the level of rec, or 0. rival is a different level that rec may mean instead, or 0.
func (q *Sequence) Level(rec []byte, s *Structure) (level, rival Level) {
	if r := q.Roles(rec, s); r != nil {
		return r.Level, r.Rival
	}
	level, rival, _, _ = ReadLevel(rec, s)
	return level, rival
}
