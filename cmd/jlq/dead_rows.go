package main

import (
	"strconv"
	"time"
	"unicode/utf8"

	"example.com/jlq/group"
	"example.com/jlq/internal/ui"
)

// deadShown is how many characters of a record or an error the table shows.
const deadShown = 60

// deadTable is dead letters for people.
func deadTable(letters []group.DeadLetter) string {
	t := ui.NewTable("lrrrllll")
	t.Add("group", "partition", "offset", "attempts", "time", "record", "error", "")
	for i := range letters {
		l := &letters[i]
		t.Add(l.Group, strconv.Itoa(l.From), ui.Int(l.Offset), strconv.Itoa(l.Attempts),
			l.Time.Local().Format(time.RFC3339), deadRecord(l), shortened(l.Error), deadState(l))
	}
	return t.Text("")
}

func deadRecord(l *group.DeadLetter) string {
	switch {
	case l.Lost > 0:
		return ui.Records(l.Lost) + " lost"
	case l.Left:
		return "(too large to show)"
	}
	return shortened(string(l.Data()))
}

func deadState(l *group.DeadLetter) string {
	if l.Redriving {
		return "redriving"
	}
	return ""
}

// shortened is the beginning of a text, on one line, in what a table has room for.
func shortened(text string) string {
	text = ui.Visible(text)
	if utf8.RuneCountInString(text) <= deadShown {
		return text
	}
	return string([]rune(text)[:deadShown-1]) + "…"
}
