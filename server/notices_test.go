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
		require.Contains(t, found[0].Message, f.path("orders/1"+firstSegment))
		found[0].Message = ""
		require.Equal(t, apiNotice{Code: notice.ChecksumMismatch, AffectsResult: true, Log: "orders", Records: &recordSpan{1, 0, 5}}, found[0])
	}
	const log = "/v1/logs/orders/"
	for range 2 {
		for _, route := range []string{"page?", "page?on_bad=skip&", "page?cursor=@2026-01-02&", "count?by=level()&every=1m&", "fields?"} {
			check(decode[notes](t, f.get(log+route+"on_mismatch=warn")).Notices...)
		}
		check(decode[struct{ Problems []notes }](t, f.get("/v1/search?on_mismatch=warn")).Problems[0].Notices...)

		res := f.send("GET "+log+"records?offset=orders-1@1&limit=1&on_mismatch=warn", nil)
		_, err := io.Copy(io.Discard, res.Body)
		require.NoError(t, errors.Join(err, res.Body.Close()))
		check(decode[apiNotice](t, res.Header.Get("Jlq-Notice")))
		check(decode[apiNotice](t, res.Trailer.Get("Jlq-Notice")))

		stream := f.get(log + "records?follow=true&offset=start&entries=true&limit=10&on_mismatch=warn")
		require.Equal(t, 1, strings.Count(stream, `"notice":{"code":"checksum_mismatch"`))
		require.Equal(t, 5, strings.Count(stream, `"suspect":true`))
	}
	for _, route := range []string{log + "page?on_mismatch=warn", "/v1/search?logs=orders&on_mismatch=warn"} {
		for _, e := range decode[struct{ Records []entry }](t, f.get(route)).Records {
			require.Equal(t, e.Partition == 1, e.Suspect, e.ID)
		}
	}

	for _, route := range []string{"page", "records?offset=orders-1@1", "count?by=n", "fields"} {
		f.expect(http.StatusInternalServerError, "GET "+log+route, "")
	}
	f.expect(http.StatusInternalServerError, "GET "+log+"count?on_mismatch=fail", "")
	skipped := decode[notes](t, f.get(log+"page?on_bad=skip"))
	require.EqualValues(t, 5, skipped.Skipped)
	require.Equal(t, notice.RecordsDamaged, skipped.Notices[0].Code)
	require.Contains(t, skipped.Warnings[0], f.path("orders/1"+firstSegment))
}

func TestGapIsAnErrorStatus(t *testing.T) {
	f := start(t)
	f.write("numbers.jsonl", `{"level":3}`+"\n"+strings.Repeat(`{"level":"error"}`+"\n", 3))
	for _, route := range []string{"count?", "records?", "page?", "page?limit=1&", "fields?"} {
		request := "/v1/logs/numbers.jsonl/" + route + "level=error"
		require.Contains(t, f.expect(http.StatusUnprocessableEntity, "GET "+request, ""), `"reason":"level_unusable"`)
		f.expect(http.StatusOK, "GET "+request+"&on_bad=skip", "")
	}
}

func TestGapBreaksADownload(t *testing.T) {
	f := start(t)
	f.write("numbers.jsonl", `{"level":3}`+"\n"+strings.Repeat(`{"level":"error"}`+"\n", 10_000))
	res := f.send("GET /v1/logs/numbers.jsonl/records?level=error", nil)
	body, err := io.ReadAll(res.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.NoError(t, res.Body.Close())
	require.Regexp(t, `}\nerror: ".*fits no scale.*"$`, string(body))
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
