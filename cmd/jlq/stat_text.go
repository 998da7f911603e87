package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/integrity"
	"example.com/jlq/internal/service/inspect"
	"example.com/jlq/internal/service/ui"
	"example.com/jlq/partition"
)

// An abridged segment table shows this many rows from each end.
const firstSegments, lastSegments = 3, 7

// statusText formats a status for people. abridge shortens a long segment table.
func statusText(s *inspect.Status, abridge bool) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	sizes := func() {
		if s.Streams {
			line("stored", "%d (%s) in one replica", s.Bytes, ui.Bytes(s.Bytes))
			return
		}
		if a := s.Archive; a != nil {
			line("bytes", "%d (%s)", s.Bytes, ui.Bytes(s.Bytes))
			line("stored", "%d (%s) in %s", a.StoredBytes, ui.Bytes(a.StoredBytes), ui.Count(a.Objects, "object"))
			line("uploaded", "%s", appendTimeText(a.LastUpload))
			return
		}
		var erased, masked uint64
		unfinished := ""
		for _, p := range s.Partitions {
			erased, masked = erased+p.Erased, masked+p.Masked
			if p.Erasing {
				unfinished = "; an erasure is unfinished, see 'jlq verify " + human.ShellPath(s.Path) + "'"
			}
		}
		if masked > 0 {
			line("erased", "%s, and text in %s%s", ui.Records(erased), ui.Records(masked), unfinished)
		} else if erased > 0 {
			line("erased", "%s%s", ui.Records(erased), unfinished)
		}
		line("bytes", "%d (%s), index %d (%s)", s.Bytes, ui.Bytes(s.Bytes), s.IndexBytes, ui.Bytes(s.IndexBytes))
		if s.CompressedSegments > 0 {
			line("stored", "%d (%s), %s", s.StoredBytes, ui.Bytes(s.StoredBytes), ui.Count(s.CompressedSegments, "compressed segment"))
		}
		if s.SearchBytes > 0 {
			line("search", "index of %d bytes (%s)", s.SearchBytes, ui.Bytes(s.SearchBytes))
		}
	}
	identity := func(l *inspect.Log) {
		line("log", "%s (%s)", l.Path, l.Kind)
		if l.ID != "" {
			line("id", "%s", l.ID)
		}
	}
	signed := func(a *inspect.Audit) {
		if a != nil {
			line("audit", "offsets %d to %d (next) signed at %s; stat does not check the signature", a.First, a.Next, appendTimeText(a.Time))
		}
	}
	if s.Kind == inspect.KindTopic {
		line("topic", "%s (%s)", s.Name, s.Path)
		line("records", "%d", s.Records)
		sizes()
		if len(s.Deleted) > 0 {
			line("deleted", "%v", s.Deleted)
		}
		b.WriteString(partitionTable(s).Text("  "))
	} else if l := s.Partitions[0].Log; s.Archive != nil {
		identity(l)
		line("records", "%d, offsets %d to %d (next)", l.Records, l.Start, l.Next)
		sizes()
		signed(l.Audit)
	} else if s.Streams {
		identity(l)
		line("records", "%d, offsets %d to %d (next)", l.Records, l.Start, l.Next)
		sizes()
		line("appended", "%s", appendTimeText(l.LastAppend))
		line("stream", "%s", l.Stream.Name)
		line("leader", "%s", cmp.Or(l.Stream.Leader, "-"))
		line("replicas", "%d of %d current", l.Stream.Current, l.Stream.Replicas)
	} else {
		identity(l)
		caveat := ""
		if l.Ahead > 0 {
			caveat = "; may be wrong, because the index is damaged"
		}
		line("records", "%d, offsets %d to %d (next)%s", l.Records, l.Start, l.Next, caveat)
		sizes()
		if z := l.Sizes; z != nil && z.Sampled {
			line("sizes", "about p50 %d, p99 %d, max %d bytes (sampled)", z.P50, z.P99, z.Max)
		} else if z != nil {
			line("sizes", "p50 %d, p99 %d, max %d bytes", z.P50, z.P99, z.Max)
		}
		line("index", "%s", indexStateText(l))
		if l.BOM {
			line("note", "the first record begins with a byte order mark")
		}
		switch _, damaged := errors.AsType[*partition.CorruptError](l.MetaErr); {
		case l.Meta != nil:
			line("writer", "sync %s, validate %s, durable up to position %d of segment %d", l.Meta.Sync, l.Meta.Validate, l.Meta.Synced.Position, l.Meta.Synced.Base)
		case damaged:
			line("writer", "unknown: partition.json is damaged")
		case l.MetaErr != nil:
			line("writer", "unknown: partition.json cannot be read")
		case l.Kind == inspect.KindPartition:
			line("writer", "unknown: partition.json is missing")
		}
		signed(l.Audit)
		line("segments", "%d", len(l.Segments))
		if len(l.Segments) > 0 {
			b.WriteString(segmentTable(l, abridge).Text("  "))
		}
	}
	if s.Bucket != nil {
		line("bucket", "%d of %d replicas current; it stores all topics, groups and settings", s.Bucket.Current, s.Bucket.Replicas)
	}
	if len(s.Groups) > 0 {
		line("groups", "%d", len(inspect.Summarize(s.Groups)))
		b.WriteString(lagTable(s.Groups).Text("  "))
	}
	return b.String()
}

func partitionTable(status *inspect.Status) *ui.Table {
	t := ui.NewTable("rrrrrrllll")
	switch {
	case status.Streams:
		t.Add("partition", "records", "start", "next", "stored", "replicas", "last append", "stream", "leader", "hidden")
	case status.Archive != nil:
		t.Add("partition", "records", "start", "next", "bytes", "objects", "last upload", "hidden")
	default:
		t.Add("partition", "records", "start", "next", "bytes", "segments", "last append", "index", "hidden")
	}
	for _, p := range status.Partitions {
		row := []string{ui.Int(p.Number), ui.Int(p.Records), ui.Int(p.Start), ui.Int(p.Next), ui.Int(p.Bytes)}
		switch s := p.Stream; {
		case s != nil:
			row = append(row, fmt.Sprintf("%d/%d", s.Current, s.Replicas), appendTimeText(p.LastAppend), s.Name, cmp.Or(s.Leader, "-"))
		case p.Archive != nil:
			row = append(row, ui.Int(p.Archive.Objects), appendTimeText(p.LastAppend))
		default:
			row = append(row, ui.Int(len(p.Segments)), appendTimeText(p.LastAppend), p.Index)
		}
		t.Add(append(row, cmp.Or(p.Hidden, "no"))...)
	}
	return t
}

func indexStateText(l *inspect.Log) string {
	switch {
	case l.Ahead > 0:
		return "damaged: " + cmp.Or(l.Diagnosis, "it does not match the records")
	case l.Index == "incomplete":
		return "incomplete: the index of a segment is missing, behind or damaged"
	case l.Behind > 0 && l.Kind == inspect.KindPartition:
		return "behind: " + ui.Count(l.Behind, "line") + " not indexed; the next writer will index the valid ones"
	case l.Unfinished > 0:
		return l.Index + "; " + integrity.Unfinished + ", and the next writer will quarantine its " + ui.Count(l.Unfinished, "byte")
	case l.Behind > 0:
		return "behind: " + ui.Count(l.Behind, "line") + " not indexed; run 'jlq index " + human.ShellPath(l.Path) + "' to update it"
	case l.Index == "none" && l.Kind == inspect.KindFile:
		return "none; run 'jlq index " + human.ShellPath(l.Path) + "' to build it"
	case l.Index == integrity.IndexForeign:
		return "not used: " + cmp.Or(l.Diagnosis, "it is unreadable, or was built for another file") + "; " + integrity.RebuildAdvice(l.Path)
	}
	return l.Index
}

func segmentTable(l *inspect.Log, abridge bool) *ui.Table {
	t := ui.NewTable("rrrrllll")
	t.Add("base", "records", "bytes", "index bytes", "last append", "state", "index", "file")
	for i, s := range l.Segments {
		if s.Missing() {
			s.State = "missing"
		}
		if !abridge || i < firstSegments || i >= len(l.Segments)-lastSegments {
			t.Add(ui.Int(s.Base), ui.Int(s.Records), ui.Int(s.Bytes), ui.Int(s.IndexBytes), appendTimeText(s.LastAppend), s.State, s.Index, filepath.Base(s.File))
		} else if i == firstSegments {
			t.Note(fmt.Sprintf("… %d more; --segments shows all", len(l.Segments)-firstSegments-lastSegments))
		}
	}
	if len(l.Segments) > 1 {
		t.Add("total", ui.Int(l.Records), ui.Int(l.Bytes), ui.Int(l.IndexBytes))
	}
	return t
}

func appendTimeText(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04:05 MST")
}
