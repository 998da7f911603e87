package server

import (
	"net/http"
	"strings"

	"example.com/jlq/server/internal/protocol"
)

// probeRoutes lacks "GET /" and "GET /INDEX/_refresh", which conflict with the console's patterns.
func probeRoutes() (routes []route) {
	for path := range strings.FieldsSeq(`/ready /_cluster/health /_cat/health /ingest/{log} /ingest/{log}/{$}
		/ingest/{log}/ready /ingest/{log}/_cluster/health /ingest/{log}/_cat/health /ingest/{log}/{index}/_refresh`) {
		routes = append(routes, route{"GET " + path, mayShip, nil, (*call).probe})
	}
	return routes
}

// probe answers the health checks of Vector and rsyslog, and the requests of Elastic's clients, with one constant.
func (c *call) probe() error {
	if err := c.authorize(mayShip); err != nil {
		return err
	}
	return protocol.WriteElastic(c, http.StatusOK, []byte(`{"name":"jlq","status":"green","version":{"number":"8.17.0","build_flavor":"default"}}`))
}

// asksForVersion tells a shipper's "GET /" from a request for the console.
func (c *call) asksForVersion() bool {
	accept := c.req.Header.Get("Accept")
	return !strings.Contains(accept, "html") && (strings.Contains(accept, "json") || c.authorize(mayShip) == nil)
}
