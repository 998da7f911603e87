// Package contract checks the server against openapi.yaml with an independent validator.
// It is a separate module, so that jlq does not depend on the validator.
package contract

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers/legacy"
	"github.com/stretchr/testify/require"

	"example.com/jlq/audit"
	"example.com/jlq/server"
	"example.com/jlq/topic"
)

func TestEveryOperationMatchesItsSchema(t *testing.T) {
	spec, err := openapi3.NewLoader().LoadFromFile("../openapi.yaml")
	require.NoError(t, err)
	router, err := legacy.NewRouter(spec) // also validates the file
	require.NoError(t, err)
	untried := map[string]bool{}
	for _, path := range spec.Paths.Map() {
		for _, operation := range path.Operations() {
			untried[operation.OperationID] = true
		}
	}

	const token = "0123456789abcdef"
	dir := t.TempDir()
	key, err := audit.GenerateKey("example.com/shop", filepath.Join(dir, "key"))
	require.NoError(t, err)
	require.NoError(t, topic.Create(filepath.Join(dir, "orders"), 2, nil))
	rules := filepath.Join(dir, "alerts.json")
	require.NoError(t, os.WriteFile(rules, []byte(`{"rules":[{"name":"behind","max_lag":1,"max_age":"1h","max_dead_letters":0}]}`), 0o600))
	s, err := server.New(dir, &server.Options{Token: token, Write: true, SigningKey: key, AlertsFile: rules, Every: time.Millisecond})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()

	call := func(status int, request, body string, keys ...string) string {
		method, path, _ := strings.Cut(request, " ")
		if path[0] != '/' {
			path = "/v1/logs/" + path
		}
		req := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+token)
		for _, key := range keys {
			req.Header.Add("Idempotency-Key", key)
		}
		if body != "" {
			req.Header.Set("Content-Type", "application/json")
		}
		if strings.Contains(path, "/records") {
			req.Header.Set("Content-Type", "application/x-ndjson")
		}
		route, params, err := router.FindRoute(req)
		require.NoError(t, err, request)
		in := &openapi3filter.RequestValidationInput{Request: req, PathParams: params, Route: route, Options: &openapi3filter.Options{
			AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, SkipSettingDefaults: true,
		}}
		require.NoError(t, openapi3filter.ValidateRequest(t.Context(), in), request)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, req)
		text := w.Body.String()
		require.Equal(t, status, w.Code, "%s: %s", request, text)
		out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: w.Code, Header: w.Header(), Body: io.NopCloser(w.Body)}
		require.NoError(t, openapi3filter.ValidateResponse(t.Context(), out), request)
		if status == http.StatusOK {
			delete(untried, route.Operation.OperationID)
		}
		return text
	}
	ok := func(requests ...string) {
		for _, request := range requests {
			call(http.StatusOK, request, "")
		}
	}

	records := strings.Repeat(`{"ts":"2026-01-02T12:00:00Z","level":"warn","msg":"m"}`+"\n", 4)
	call(200, "POST ledger/records?expect=0", records)
	call(409, "POST ledger/records?expect=0", records)
	call(200, "POST ledger/records?atomic=true", records, "k")
	require.Contains(t, call(200, "POST ledger/records?atomic=true", records, `"k"`), `"repeated":4`)
	call(422, "POST ledger/records", "1", "k")
	call(400, "POST plain.jsonl/records?atomic=true", records)
	call(400, "POST ledger/records", "x")
	call(200, "POST orders/records?key=msg", records+"null")
	call(400, "GET orders/count?where=.a==", "")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "docker.jsonl"), []byte(`{"log":"{}\n","stream":"stdout"}`+"\n"), 0o600))
	ok("GET docker.jsonl/count?input=docker", "GET docker.jsonl/fields?input=docker", "GET docker.jsonl/records?input=docker")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "chat.jsonl"), []byte(`{"parts":[{"say":"`+strings.Repeat("a b ", 2000)+`"}]}`+"\n"), 0o600))
	require.Regexp(t, `"truncated":true.*"nested":true`, call(200, "GET chat.jsonl/page?summary=80&column=.parts[].say", ""))
	call(400, "GET orders/count?input=docker", "")
	call(400, "GET orders/count?share=.a==", "")

	const g = "orders/groups/g"
	var fetched struct{ Messages []struct{ Receipt string } }
	require.NoError(t, json.Unmarshal([]byte(call(200, "POST "+g+"/fetch?lease=1h", "")), &fetched))
	receipt := func(i int) string { return `{"receipts":["` + fetched.Messages[i].Receipt + `"]` }
	call(409, "POST "+g+"/fetch?ordered=true", "")
	call(200, "POST "+g+"/renew?lease=2h", receipt(0)+"}")
	call(200, "POST "+g+"/ack", receipt(0)+"}")
	call(409, "POST "+g+"/renew", receipt(0)+"}")
	call(409, "POST "+g+"/ack", receipt(0)+"}")
	call(200, "POST "+g+"/nack", receipt(1)+`,"dead":true,"error":"no"}`)
	require.Eventually(t, func() bool { return strings.Contains(call(200, "GET /v1/alerts", ""), `"summary"`) }, 2*time.Minute, time.Millisecond)
	ok("GET "+g, "GET "+g+"/dead", "POST "+g+"/seek?to=end", "POST "+g+"/seek?to=end&dry_run=true")
	call(200, "POST "+g+"/dead/redrive", `{"all":true}`)
	call(200, "POST "+g+"/dead/skip", `{"all":true}`)
	ok("DELETE "+g, "POST created/topic?partitions=2")

	ok("POST orders/partitions", "POST orders/partitions/2/unhide?from=producers", "POST orders/partitions/2/hide")
	for _, log := range []string{"GET orders", "GET ledger"} {
		ok(log, log+"/stat", log+"/records", log+"/records?follow=true&offset=start&limit=1", log+"/page?truncate=9&where=.levl!=1",
			log+"/count", log+"/count?by=level&every=1h&top=1", log+"/count?by=pattern()&distinct=tags[]&share=true", log+"/fields",
			log+"/page?sort=level:desc&limit=1", log+"/records?sort=time()&where=true&related=level", log+"/count?where=true&related=level", log+"/page?latest=level",
			log+"/page?filter=a+level=info", log+"/count?filter=a", log+"/page?column=level&column=.tags[]&summary=80")
	}
	ok("GET /v1/search?where=.levl!=1&limit=2&truncate=9&summary=80", "GET /v1/search?logs=*r*&level=warn&since=2026-01-01&on_bad=skip")
	ok("DELETE orders/partitions/2", "GET ledger/audit", "GET ledger/proof?offset=1")
	ok("GET /v1/logs", "GET /v1/access", "GET /metrics", "GET /healthz", "GET /openapi.yaml")
	require.Empty(t, untried)
}
