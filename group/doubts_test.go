package group

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/vfs/vfstest"
)

func TestDoubtfulTagsWarnWithoutALogger(t *testing.T) {
	for _, tt := range []struct{ name, field, tag, warning string }{
		{"misspelled", "tpye", "mail", "no record has the field .tpye; try .type"},
		{"forgotten", "", "mail", "no record has the field .tag"},
		{"empty", "type", "", "a tag is empty"},
		{"correct", "type", "mail", ""},
		{"as suggested", ".type", "mail", ""},
		{"without work", "type", "fax", ""},
		{"array in the last record", "job.kinds", "a", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var logged strings.Builder
			defer slog.SetDefault(slog.Default())
			slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
			mem := vfstest.NewMem()
			fillLines(t, mem, `{}`, `{}`, `text`, `{"type":"mail"}`, `{"type":5,"job":{"kinds":["a"]}}`)
			g, err := Open("log", "g", &Options{FS: mem, Start: ToOffset(1), TagField: tt.field, Tags: []string{tt.tag}})
			require.NoError(t, err)
			m := join(t, g)
			all(t, m)
			beforeClose := logged.String()
			require.NoError(t, m.Close())
			require.Equal(t, beforeClose, logged.String())
			if tt.warning == "" {
				require.Empty(t, beforeClose)
				return
			}
			require.Contains(t, beforeClose, tt.warning)
			require.Contains(t, beforeClose, `jlq group reset log g 1" code=records_passed`)
		})
	}
}
