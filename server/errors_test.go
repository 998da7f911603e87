package server

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
	"example.com/jlq/partition"
)

func TestDamageGetsOneRemedy(t *testing.T) {
	corrupt := func(path string, cause error) error { return &partition.CorruptError{Path: path, Err: cause} }
	for name, c := range map[string]struct {
		err  error
		hint string
	}{
		"no advice":                 {corrupt("log", partition.ErrChecksum), "; " + notice.VerifyHint},
		"a path that reads like it": {corrupt("jlq repair", partition.ErrChecksum), "; " + notice.VerifyHint},
		"advice in the cause":       {corrupt("log", notice.Advise(errors.New("lost"), notice.Remedyf("restore it"))), ""},
		"advice around the error":   {notice.Advise(corrupt("log", partition.ErrChecksum), notice.Remedyf("restore it")), ""},
		"a missing segment":         {fmt.Errorf("read: %w", &partition.SegmentAwayError{Path: "log/0"}), ""},
	} {
		e := classify(c.err)
		require.Equal(t, http.StatusInternalServerError, e.status, name)
		require.Equal(t, c.err.Error()+c.hint, e.Message, name)
	}
}
