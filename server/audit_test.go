package server

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/internal/archive/archivetest"
	"example.com/jlq/mirror"
	"example.com/jlq/partition"
)

func TestAuditLogInObjectStorage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledger")
	key, err := audit.GenerateKey("example.com/shop", path+".key")
	require.NoError(t, err)
	appendLines(t, path, &partition.Options{SigningKey: key}, records(0, 3))
	bucket, url := archivetest.New(t)
	_, err = mirror.Copy(t.Context(), path, url+"/ledger", nil)
	require.NoError(t, err)

	f := serve(t, url+"/ledger", func(o *Options) { o.Write = false })
	require.Contains(t, f.get("ledger/audit"), `{"ok":true,"problems":[]`)
	_, err = audit.Check([]byte(f.get("ledger/proof?offset=-1")), []byte(records(2, 3)), key.Public())
	require.NoError(t, err)
	f.expect(http.StatusNotFound, "GET ledger/proof?offset=3", "")
	bucket.Set(bucket.Keys(".jsonl.zst")[0], nil)
	require.Contains(t, f.get("ledger/audit"), `{"ok":false`)
}

// auditReply holds the keys of a verification that say whether the log passed.
type auditReply struct {
	OK       bool
	StrictOK bool `json:"strict_ok"`
	Problems []string
	Findings []audit.Problem
}

func (f *fixture) verify(log string) (reply auditReply) {
	require.NoError(f.T, json.Unmarshal([]byte(f.get(log+"/audit")), &reply))
	return reply
}

func TestAuditReportsUnauthorizedChanges(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "ledger")
	key, err := audit.GenerateKey("example.com/shop", path+".key")
	require.NoError(t, err)
	p, err := partition.Open(path, &partition.Options{SigningKey: key})
	require.NoError(t, err)
	f := serve(t, path, func(o *Options) { o.Write = false })

	// The writer has yet to sign these records when the verification reads them.
	_, err = p.ReadFrom(strings.NewReader(records(0, 3)))
	require.NoError(t, err)
	require.Equal(t, auditReply{true, true, []string{}, []audit.Problem{}}, f.verify("ledger"))
	require.NoError(t, p.Close())

	file, err := os.OpenFile(filepath.Join(path, "00000000000000000000.jsonl"), os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	_, err = file.WriteString(records(3, 4))
	require.NoError(t, errors.Join(err, file.Close()))
	appendLines(t, path, &partition.Options{SigningKey: key}, records(4, 5))
	reply := f.verify("ledger")
	require.False(t, reply.OK)
	require.Len(t, reply.Problems, 1)
	require.False(t, reply.StrictOK)
	require.Len(t, reply.Findings, 1)
	require.Equal(t, audit.KindAfterClose, reply.Findings[0].Kind)
	require.Contains(t, f.get("ledger/audit"), `"caveat":"checked with the log's own key`)

	f.expect(http.StatusConflict, "GET ledger/proof?offset=3", "")
	_, err = audit.Check([]byte(f.get("ledger/proof?offset=4")), []byte(records(4, 5)), key.Public())
	require.NoError(t, err)
}
