package server

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/storage/segment"
)

func TestDamageGetsOneRemedy(t *testing.T) {
	corrupt := func(path string, cause error) error { return &segment.CorruptError{Path: path, Err: cause} }
	for name, c := range map[string]struct {
		err  error
		hint string
	}{
		"no advice":                 {corrupt("log", segment.ErrChecksum), "; " + damageHint},
		"a path that reads like it": {corrupt("jlq repair", segment.ErrChecksum), "; " + damageHint},
		"advice in the cause":       {corrupt("log", segment.Advise(errors.New("lost"), "restore it")), ""},
		"advice around the error":   {segment.Advise(corrupt("log", segment.ErrChecksum), "restore it"), ""},
		"a missing segment":         {fmt.Errorf("read: %w", &segment.SegmentAwayError{Path: "log/0"}), ""},
	} {
		e := classify(c.err)
		require.Equal(t, http.StatusInternalServerError, e.status, name)
		require.Equal(t, c.err.Error()+c.hint, e.Message, name)
	}
}
