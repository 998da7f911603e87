package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/dev/natstest"
)

// shareCluster lets the binaries take turns on one cluster, as during an upgrade and a rollback.
// The first fills it. Each must then find what the others stored, and add to it.
func shareCluster(t *testing.T, binaries ...string) {
	address, dir := natstest.Start(t, 3).Address(), t.TempDir()
	binary := binaries[0]
	// jlq runs a command that must succeed. @ stands for the cluster.
	jlq := func(command string) string {
		t.Helper()
		r := run(t, binary, dir, strings.Fields(strings.ReplaceAll(command, "@", address+"/")))
		require.Zero(t, r.code, "%s: %s", command, r.stderr)
		return r.stdout
	}
	// lines returns the records in [from, to).
	lines := func(from, to int) (text string) {
		for n := from; n < to; n++ {
			text += fmt.Sprintf(`{"n":%d,"key":"k%d"}`+"\n", n, n%7)
		}
		return text
	}
	const batch = 20
	add := func(turn int) {
		t.Helper()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "input"), []byte(lines(turn*batch, (turn+1)*batch)), 0o600))
		jlq(fmt.Sprintf("append --expect-offset %d @app.v2 input", turn*batch))
		jlq("append --key key @orders input")
		jlq("append --signing-key key ledger input")
		jlq("mirror ledger @ledger")
		jlq("mirror @orders backup")
		jlq("consume -g billing.eu -n 1 --max-attempts 1 --exec false @orders")
	}
	jlq("audit keygen example.com/shop key")
	jlq("topic create -p 2 @orders")
	add(0)

	for i, next := range binaries[1:] {
		turn := i + 1
		binary = next
		t.Logf("turn %d", turn)
		all, latest := lines(0, turn*batch), lines(i*batch, turn*batch)
		require.Equal(t, all, jlq("cat @app.v2"))
		require.Equal(t, latest, jlq("consume -g audit @app.v2"))
		require.ElementsMatch(t, strings.Split(all, "\n"), strings.Split(jlq("cat @orders"), "\n"))
		require.Contains(t, jlq("topic list --json @"), "orders")
		require.Contains(t, jlq("group list --json @orders"), "billing.eu")
		require.Equal(t, jlq("cat --order partition @orders"), jlq("cat --order partition backup"))

		// The group has passed one record of the latest batch, which is now a dead letter.
		var letter struct{ Attempts int }
		require.NoError(t, json.Unmarshal([]byte(jlq("dead list --json @orders")), &letter))
		require.Equal(t, 1, letter.Attempts)
		rest := jlq("consume -g billing.eu @orders")
		require.Equal(t, batch-1, strings.Count(rest, "\n"))
		jlq("dead redrive -g billing.eu --all @orders")
		require.ElementsMatch(t, strings.Split(latest, "\n"), strings.Split(rest+jlq("consume -g billing.eu @orders"), "\n"))

		restored := "restored" + strconv.Itoa(turn)
		jlq("mirror @ledger " + restored)
		jlq("verify --public-key key.pub " + restored)
		require.Equal(t, all, jlq("cat "+restored))
		require.Equal(t, jlq("audit checkpoint ledger"), jlq("audit checkpoint "+restored))
		add(turn)
	}
}
