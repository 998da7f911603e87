package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"example.com/jlq/cmd/jlq/internal/help"
	"example.com/jlq/internal/base/filename"
	"example.com/jlq/internal/base/human"
	groups "example.com/jlq/internal/storage/offsets"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/internal/storage/topicfile"
	"example.com/jlq/partition"
	"example.com/jlq/topic"
)

// within returns the log that a record ID refers to: loc, or one partition of the
// topic at loc. If in is nil, it returns loc and whether that is a topic.
func within(loc store.Location, in *topic.ID) (log store.Location, whole bool, err error) {
	path := loc.Given()
	isTopic, err := topicfile.Exists(loc)
	if in == nil || err != nil {
		return loc, isTopic, err
	}
	place, err := groups.Locate(loc)
	if err != nil {
		return loc, false, noLog(loc, err)
	}
	var m topicfile.Meta
	if isTopic {
		if m, err = topicfile.Read(loc); err != nil {
			return loc, false, err
		}
		place.Topic = m.Name // A copy of the records files has no topic.json from which Locate could take it.
	}
	key := groups.Paths{Topic: in.Topic}.Key(in.Partition)
	if place.Topic != in.Topic || !isTopic && place.Partition != in.Partition {
		is := "partition " + place.Key(max(place.Partition, 0))
		if isTopic {
			is = "topic " + place.Topic
		}
		return loc, false, &usageError{err: fmt.Errorf("%s is %s, but the record ID refers to partition %s", path, is, key)}
	}
	if !isTopic {
		return loc, false, nil
	}
	if !m.Has(in.Partition) {
		err = missing("%s: partition %s does not exist; the topic has partitions %v", path, key, m.All())
	}
	return loc.Join(strconv.Itoa(in.Partition)), false, err
}

// eachPartition calls do for each partition of a topic, or once for any other log.
// It reports failures and continues. changes says that do changes segments where it finds work.
// exitMissing then counts only if no partition succeeded.
func (a *app) eachPartition(ctx context.Context, loc store.Location, changes bool, do func(context.Context, store.Location) error) error {
	if ok, err := topicfile.Exists(loc); err != nil {
		return err
	} else if !ok {
		return do(ctx, loc)
	}
	m, err := topicfile.Read(loc)
	if err != nil {
		return err
	}
	if changes && topicfile.Guessed(&m) { // A writer gives each partition an ID, after which they look like separate logs.
		return topicfile.Missing(loc)
	}
	worst, some := exitOK, false
	for _, i := range m.All() {
		err := do(ctx, loc.Join(strconv.Itoa(i)))
		code := exitCode(err)
		if ctx.Err() != nil || code >= exitSignal {
			return err
		}
		some = some || code == exitOK
		a.complain(err)
		worst = max(worst, code)
	}
	if worst == exitOK || worst == exitMissing && some && changes {
		return nil
	}
	return silent(worst)
}

// ambiguousOffset rejects an offset that names no partition of the topic at loc.
func ambiguousOffset(loc store.Location, text string) error {
	m, err := topicfile.Read(loc)
	if err != nil {
		return err
	}
	hint := fmt.Sprintf("specify the partition, as in %s-0@%s", m.Name, text)
	if strings.HasPrefix(text, "-") {
		hint += "; 'jlq tail -n N' prints the last N records of a topic"
	}
	return &usageError{fmt.Errorf("%s: offset %s is ambiguous in a topic, because each partition has its own offsets", loc.Given(), text), hint}
}

// topicError adds a hint if loc does not exist or is not a topic.
func topicError(loc store.Location, err error) error {
	path := loc.Given()
	if errors.Is(err, topic.ErrNotTopic) && loc.Can(store.Segments) {
		if topicfile.IsCopy(loc) {
			return err // It names its own remedy.
		}
		return &usageError{err: err, hint: "run '" + createTopicCommand(path) + "' to create a topic in a new or empty directory"}
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Path == path && errors.Is(err, fs.ErrNotExist) {
		err := &usageError{err: fmt.Errorf("%s: no such topic: %w", path, e.Err)}
		if loc.Can(store.Archival) {
			err.hint = prefixHint(loc)
		} else if near := help.NearestLog(path); near != "" {
			err.hint = "did you mean " + human.ShellPath(near) + "?"
		}
		return err
	}
	return err
}

// createTopicCommand returns a command that creates a topic at path, even if that has no valid name.
func createTopicCommand(path string) string {
	if topic.CheckName(filepath.Base(path)) != nil {
		return "jlq topic create --name events " + human.ShellPath(path)
	}
	return "jlq topic create " + human.ShellPath(path)
}

// lostTopic returns a hint if err reports a missing or damaged topic.json. jlq
// never recreates that file, because record IDs and consumer offsets depend on the
// name in it.
func lostTopic(err error) string {
	// A command opens a topic as a partition only if it has found no topic.json.
	if e, ok := errors.AsType[*fs.PathError](err); ok && errors.Is(err, partition.ErrTopic) && !store.Resolve(nil, e.Path).Can(store.Segments) {
		return fmt.Sprintf("the cluster has this topic's records, but not its topic.json; read each partition, such as %s, or restore the topic with 'jlq mirror BACKUP %s'",
			topic.PartitionPath(e.Path, 0), human.ShellQuote(e.Path))
	}
	corrupt, ok := errors.AsType[*partition.CorruptError](err)
	if !ok || filepath.Base(corrupt.Path) != filename.Topic {
		return ""
	}
	dir := filepath.Dir(corrupt.Path)
	return fmt.Sprintf(`restore topic.json from a backup, or recreate it with the original name and partition count: {"format":1,"name":%q,"partitions":N}; until then, use the partitions individually, such as %s`,
		filepath.Base(dir), topic.PartitionPath(dir, 0))
}
