package server

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"example.com/jlq/internal/base/notice"
)

const firstSegment = "/00000000000000000000.jsonl"

func (f *fixture) edit(name, old, new string) {
	text, err := os.ReadFile(f.path(name))
	require.NoError(f.T, err)
	require.NoError(f.T, os.WriteFile(f.path(name), bytes.ReplaceAll(text, []byte(old), []byte(new)), 0o600))
}

func TestEveryReadCarriesItsNotices(t *testing.T) {
	f := start(t)
	f.edit("orders/1"+firstSegment, `"n":3`, `"n":8`)
	check := func(found ...apiNotice) {
		t.Helper()
		require.Len(t, found, 1)
		require.Contains(t, found[0].Message, "jlq verify")
		require.NotContains(t, found[0].Message, f.dir)
		found[0].Message = ""
		require.Equal(t, apiNotice{Code: notice.ChecksumMismatch, AffectsResult: true, Log: "orders", Records: &recordSpan{1, 0, 5}}, found[0])
	}
	const log = "/v1/logs/orders/"
	for range 2 {
		for _, route := range []string{"page", "page?on_bad=skip&on_mismatch=warn", "page?cursor=@2026-01-02", "count?by=level()&every=1m", "fields"} {
			check(decode[notes](t, f.get(log+route)).Notices...)
		}
		check(decode[struct{ Problems []notes }](t, f.get("/v1/search")).Problems[0].Notices...)

		res := f.send("GET "+log+"records?offset=orders-1@1&limit=1", nil)
		_, err := io.Copy(io.Discard, res.Body)
		require.NoError(t, errors.Join(err, res.Body.Close()))
		check(decode[apiNotice](t, res.Header.Get("Jlq-Notice")))
		check(decode[apiNotice](t, res.Trailer.Get("Jlq-Notice")))

		stream := f.get(log + "records?follow=true&offset=start&entries=true&limit=10")
		require.Equal(t, 1, strings.Count(stream, `"notice":{"code":"checksum_mismatch"`))
		require.Equal(t, 5, strings.Count(stream, `"suspect":true`))
	}
	for _, route := range []string{log + "page", "/v1/search?logs=orders"} {
		for _, e := range decode[struct{ Records []entry }](t, f.get(route)).Records {
			require.Equal(t, e.Partition == 1, e.Suspect, e.ID)
		}
	}

	f.expect(http.StatusInternalServerError, "GET "+log+"page?on_bad=fail", "")
	f.expect(http.StatusInternalServerError, "GET "+log+"count?on_mismatch=fail", "")
	skipped := decode[notes](t, f.get(log+"page?on_bad=skip"))
	require.EqualValues(t, 5, skipped.Skipped)
	require.Equal(t, notice.RecordsDamaged, skipped.Notices[0].Code)
	require.NotContains(t, skipped.Warnings[0], f.dir)
}

func TestDamagedMetadataReachesEveryClient(t *testing.T) {
	f := start(t)
	f.write("app/partition.json", "{")
	for _, route := range []string{"page", "page?limit=1", "count", "count?offset=0:1&by=n", "fields"} {
		require.Contains(t, f.get("/v1/logs/app/"+route), `"code":"metadata_damaged"`, route)
	}
}

func TestResponseCountsTheNoticesThatItLeavesOut(t *testing.T) {
	f := start(t)
	f.write("text.jsonl", records(0, 1)+strings.Repeat("text\n", shownNotices+3))
	found := decode[notes](t, f.get("/v1/logs/text.jsonl/count?by=absent&on_bad=skip"))
	require.Len(t, found.Warnings, shownNotices+2)
	require.Equal(t, notice.FieldAbsent, found.Notices[shownNotices].Code)
	require.Equal(t, 3, found.Notices[shownNotices+1].Omitted)
}

func TestNoticeHeaderIsASCII(t *testing.T) {
	n := apiNotice{Message: "é\n\x7f😀"}
	header, err := n.header()
	require.NoError(t, err)
	require.Regexp(t, `^[ -~]+$`, header)
	require.Equal(t, n, decode[apiNotice](t, header))
}

func TestAdviceNamesParametersAndKeepsTheUsersText(t *testing.T) {
	f := start(t)
	f.write("sizes.jsonl", `{"n":1}`+"\n"+`{"n":"do not use --sort here"}`+"\n")
	found := decode[notes](t, f.get("/v1/logs/sizes.jsonl/page?sort=number(n)"))
	require.Len(t, found.Warnings, 1)
	require.Contains(t, found.Warnings[0], `(example: n is "do not use --sort here"); to sort the values as they are, pass sort=n`)
}
