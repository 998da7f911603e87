package server

import (
	"net/http"
	"path/filepath"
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
