package main

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/testplan"
)

func TestCommandDoesNotLinkTesting(t *testing.T) {
	out, err := exec.Command(testplan.Program(t, "go"), "list", "-deps", ".").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "/internal/service/workload\n")
	require.NotContains(t, strings.Fields(string(out)), "testing")
}
