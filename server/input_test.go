package server

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInputParameter(t *testing.T) {
	f := start(t)
	f.write("docker.log", `{"log":"{\"n\":1}\n","stream":"stdout","time":"2026-03-02T08:00:00Z"}`+"\n")
	require.JSONEq(t, `{"count":1}`, f.get("docker.log/count?where=.n==1&input=docker"))
	require.Equal(t, `{"n":1}`+"\n", f.get("docker.log/records?input=docker&reverse=true"))
	require.NotContains(t, f.get("docker.log/fields?input=docker"), "stream")

	warned := f.expect(http.StatusUnprocessableEntity, "GET docker.log/count?by=n", "")
	require.Contains(t, warned, "pass input=docker")
	require.Contains(t, decode[apiError](t, warned).Message, f.path("docker.log"))

	for _, request := range []string{
		"app/count?input=docker", "docker.log/count?input=xml", "docker.log/page?input=docker", "docker.log/records?input=docker&follow=true",
	} {
		require.Equal(t, "input", decode[apiError](t, f.expect(http.StatusBadRequest, "GET "+request, "")).Parameter, request)
	}
	f.write("lists.jsonl", `{"a":[{}],"b":[{}]}`+"\n")
	require.Contains(t, f.expect(http.StatusUnprocessableEntity, "GET lists.jsonl/count?input=array", ""), "several arrays")
}
