package server

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestParameterInBodyIsRefused(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/topic?partitions=2", "")
	f.post("jobs/records?partition=0", strings.Repeat(`{"ts":"2026-01-02T12:00:00Z"}`+"\n", 3))
	f.post("jobs/groups/g/seek?to=start&create=true", "")
	for _, test := range []struct{ request, body, parameter string }{
		{"POST jobs/groups/g/seek?to=end", `{"create":true,"dry_run":true}`, "dry_run"},
		{"POST jobs/groups/g/seek?to=end", `dry_run=True`, "dry_run"},
		{"POST jobs/groups/g/seek?to=@2026-01-02T13:00", `{"zone":"+02:00"}`, "zone"},
		{"DELETE jobs/partitions/0?force=true", `{"dry_run":true}`, "dry_run"},
		{"DELETE jobs/groups/g", `{"dry_run":true}`, "dry_run"},
	} {
		require.Contains(t, f.expect(http.StatusBadRequest, test.request, test.body), `"parameter":"`+test.parameter+`"`)
	}
	const seek, dryRun = "POST jobs/groups/g/seek?to=end", `{"dry_run":true}`
	require.Contains(t, f.expect(http.StatusBadRequest, "DELETE jobs/groups/g", dryRun), "this route has no dry run")
	require.Contains(t, f.expect(http.StatusBadRequest, "DELETE jobs/partitions/0", dryRun), "belong in the query string")
	require.Contains(t, f.expect(http.StatusBadRequest, seek, dryRun), "belong in the query string")
	f.expect(http.StatusBadRequest, seek, gzipped(t, dryRun), "Content-Encoding", "gzip")
	f.expect(http.StatusRequestEntityTooLarge, seek, dryRun+strings.Repeat(" ", 20<<10))
	require.Equal(t, http.StatusBadRequest, f.send(seek, io.MultiReader(strings.NewReader(dryRun))).StatusCode, "a chunked body")
	require.NotContains(t, f.expect(http.StatusOK, seek+"&dry_run=true", dryRun), "notices")
	require.Contains(t, f.get("jobs/groups/g"), `"lag":3`)

	// These bodies ask for nothing that changes the result.
	for _, body := range []string{`{}`, `{"dry_run":false,"zone":null}`, `{"to":"end","why":{"dry_run":true}}`, `dry_run=false`, `[1`} {
		require.NotContains(t, f.expect(http.StatusOK, seek, body), "notices")
	}
	require.Contains(t, f.expect(http.StatusOK, seek, `{"create":true,"zone":"UTC"}`), "ignored create, zone in the body")
}

func TestParameterInBodyGetsNotice(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	const code = `"code":"parameter_ignored"`
	require.NotContains(t, f.post("jobs/records", `{"key":"a","atomic":true,"expect":7}`), "ignored", "a record is not a list of parameters")
	for _, test := range []struct {
		status              int
		request, body, kept string
	}{
		{http.StatusOK, "POST orders/topic", `{"partitions":4}`, `"partitions":1`},
		{http.StatusOK, "POST orders/partitions", `{"count":4}`, `"partitions":2`},
		{http.StatusOK, "POST orders/partitions/1/hide", `{"from":"producers"}`, `"name":"orders"`},
		{http.StatusOK, "POST jobs/groups/g/fetch", `{"start":"end"}`, `"receipt"`},
		{http.StatusOK, "GET jobs/count", `{"where":".expect == 8"}`, `"count":1`},
		{http.StatusOK, "GET jobs/records?follow=true&offset=0&limit=1", `{"grep":"b"}`, `"expect":7`},
		{http.StatusBadRequest, "POST jobs/groups/g/seek", `{"to":"end"}`, "required"},
	} {
		response := f.expect(test.status, test.request, test.body)
		require.Equal(t, 1, strings.Count(response, code), "%s: %s", test.request, response)
		require.Contains(t, response, test.kept)
	}
	require.Contains(t, f.send("GET jobs/records", strings.NewReader(`{"limit":0}`)).Header.Get("Jlq-Notice"), code)
	f.expect(http.StatusOK, "GET jobs/count", "not gzip", "Content-Encoding", "gzip")
}

func TestDryRunInAnyFormChangesNothing(t *testing.T) {
	t.Parallel()
	f := serve(t, plant(t, nil))
	f.post("jobs/topic?partitions=2", "")
	f.post("jobs/records?partition=0", records(0, 3))
	f.post("jobs/groups/g/seek?to=start&create=true", "")
	const formType, partsType, seek = "application/x-www-form-urlencoded", "multipart/form-data; boundary=b", "POST jobs/groups/g/seek?to=end"
	parts := func(name, value string) string {
		const part = "--b\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n"
		return fmt.Sprintf(part+part+"--b--\r\n", "why", "test", name, value)
	}
	for _, request := range []string{seek, "DELETE jobs/partitions/0?force=true", "DELETE jobs/groups/g?"} {
		for _, name := range []string{"dry_run", "dryRun", "dry-run", "DryRun", "dryrun"} {
			for _, body := range []struct{ text, contentType string }{
				{`{"` + name + `":true}`, "application/json"},
				{name + "=false&" + name + "=true", formType},
				{parts(name, "true"), partsType},
				{"A preamble.\r\n" + parts(name, "true"), partsType},
				{parts(name, "true"), "multipart/form-data"},
				{name + "=true", partsType},
				{"{" + name + ":true}", formType},
				{strings.ReplaceAll(parts(name, "true"), "form-data", "attachment"), "multipart/mixed; boundary=b"},
				{strings.TrimSuffix(parts(name, "true"), "\r\n--b--\r\n"), partsType},
			} {
				require.Contains(t, f.expect(http.StatusBadRequest, request, body.text, "Content-Type", body.contentType), `"parameter":"dry_run"`)
			}
			if name != "dry_run" {
				require.Contains(t, f.expect(http.StatusBadRequest, request+"&"+name+"=true", ""), "unknown parameter")
			}
		}
	}
	// The query string decides if it has the parameter.
	f.expect(http.StatusOK, "POST jobs/groups/g/seek?to=start&dry_run=false", `{"dry_run":true}`)
	f.expect(http.StatusOK, seek+"&dry_run=true", parts("dryRun", "true"), "Content-Type", partsType)
	require.Contains(t, f.get("jobs/groups/g"), `"lag":3`)

	f.expect(http.StatusOK, "POST jobs/groups/g/seek?to=start&dry_run=false", `{dry_run:true}`)
	f.expect(http.StatusOK, "POST jobs/groups/g/seek?to=start", `{dry_run:false,why:after a dry_run}`)
	f.expect(http.StatusOK, seek, parts("dryRun", "false"), "Content-Type", partsType)
	require.Contains(t, f.get("jobs/groups/g"), `"lag":0`)
}

func findsDryRun(body string) bool {
	return slices.Contains(bodyKeys([]byte(body), "multipart/form-data; boundary=b", true), "dry_run")
}

// onePart returns a multipart body with the boundary b.
func onePart(header, value string) string {
	return "--b\r\n" + header + "\r\n\r\n" + value + "\r\n--b--\r\n"
}

var (
	dryRunBodies = []string{
		`{dry_run:true}`, `{ to: end, dryRun: 1 }`, `'{dry_run:true}'`, `{'dry_run': True}`, `{\"dry_run\":true}`, `{“dry_run”:true}`,
		`{"dry_run":true,}`, `{"dry_run":tr`, `{"dry_run":`, `"{\"dry_run\":true}"`, `[{"dry_run":true}]`, `{"dry run":true}`,
		`{:dry_run=>true}`, `@{to=end; DryRun=True}`, `{to=end, dry_run=true}`, `dry_run:true`, "why:\ndry-run: yes\n", `--dry-run`,
		`to=end;dry_run=true`, "to=end\ndry_run = true", `{to:end}&{dry_run:true}`, `{dry_run:false,dry_run:true}`,
		`{why:it's late,dry_run:true}`, `{why:'tis late,dry_run:true}`, `{why:{a:[1,2]},dry_run:true}`, `{why:[,dry_run:true`,
		"\xff\xfe" + strings.Join(strings.Split(`{"dry_run":true}`, ""), "\x00") + "\x00",
		onePart(`Content-Disposition: inline; name=dry_run`, "true"),
		onePart(`Content-Disposition: name="dry_run"`, "true"),
		onePart(`Content-Disposition: form-data; name='dry_run'`, "true"),
		onePart("no header\r\nContent-Disposition: form-data; name=dry_run", "true"),
		onePart(`Content-Type: application/json`, `{"dry_run":true}`),
		"\r\n--other\r\nContent-Disposition: form-data; name=dry_run\r\n\r\ntrue\r\n--other--",
		`--b\r\nContent-Disposition: form-data; name="dry_run"\r\n\r\ntrue\r\n--b--`,
	}
	otherBodies = []string{
		`{dry_run:false}`, `'{dry_run:false}'`, `{'dry_run': False, 'to': 'end'}`, `{dry_run:null}`, "{\"dry_run\":\n  false,}",
		`{:dry_run=>false}`, `{dry_run=false, to=end}`, "dry_run=false\n", `{no_dry_run:true}`, `{dry_run_id:7}`, `after a dry run`,
		`{why:dry_run}`, `{why:dry_run:true}`, `{why:tested, dry_run, fine}`, `{why:{a:1,dry_run:true}}`, `{why:"a\", dry_run:true"}`,
		`{'why': 'a, dry_run: true'}`, `{"why":"a, dry_run:true"}`, `why=dry_run=true`, `why=a,dry_run:true`,
		onePart(`Content-Disposition: form-data; name="why"`, "dry_run: true\r\n&dry_run=true"),
		onePart(`Content-Disposition: attachment; name="why"; filename="dry_run"`, `{"dry_run":true}`),
		onePart(`Content-Disposition: form-data; name="dry_run_id"`, "7"),
		onePart("Content-Disposition: name=dry_run\r\nContent-Type: text/plain", "false"),
		onePart(`Content-Type: application/json`, `{"dry_run":false}`),
	}
)

func TestDryRunInMalformedBody(t *testing.T) {
	for _, body := range dryRunBodies {
		require.True(t, findsDryRun(body), "%q", body)
	}
	for _, body := range otherBodies {
		require.False(t, findsDryRun(body), "%q", body)
	}
}

func TestDryRunDoesNotDependOnQuotes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		keys := rapid.SampledFrom([]string{"dry_run", "dryRun", "to", "why"})
		values := rapid.SampledFrom([]string{`true`, `false`, `null`, `1`, `"dry_run"`, `"see dry_run: true"`, `[1,2]`, `{"a":1,"dry_run":true}`})
		var members []string
		for _, key := range rapid.SliceOfDistinct(keys, rapid.ID).Draw(t, "keys") {
			members = append(members, `"`+key+`":`+values.Draw(t, key))
		}
		object := "{" + strings.Join(members, rapid.SampledFrom([]string{",", ", ", ",\n  "}).Draw(t, "comma")) + "}"
		for _, quote := range []string{"", "'"} {
			require.Equal(t, findsDryRun(object), findsDryRun(strings.ReplaceAll(object, `"`, quote)), "%s with the quote %q", object, quote)
		}
	})
}

// No text that follows can hide a request for a dry run.
func FuzzDryRunInBody(f *testing.F) {
	for _, body := range slices.Concat(dryRunBodies, otherBodies) {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, text string) {
		findsDryRun(text) // It must not panic.
		require.True(t, findsDryRun("{dry_run:true,"+strings.ReplaceAll(text, "--b", "")))
	})
}
