package releases

import (
	"cmp"
	"encoding/json"
	"maps"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/require"
)

// streamsFile holds the streams of a server, including that of the key-value bucket. It has a line for
// each stream, followed by one for each of its messages.
const streamsFile = "streams.jsonl"

// streamLine is a line of that file. It has either a configuration or a subject.
type streamLine struct {
	Config  map[string]any `json:"config,omitempty"`
	Created time.Time      `json:"created,omitzero"`
	First   uint64         `json:"first,omitempty"` // the sequence number of the stream's first message

	Subject string      `json:"subject,omitempty"`
	Header  nats.Header `json:"header,omitempty"`
	Text    string      `json:"text,omitempty"`
	Binary  []byte      `json:"binary,omitempty"` // instead of Text, if the data is not UTF-8
}

// patience bounds each request. Only a broken server should reach it.
const patience = 2 * time.Minute

// dumpStreams returns the content of streamsFile for a server.
func dumpStreams(t *testing.T, server string) string {
	conn, js := connect(t, server)
	var list struct {
		Streams []struct {
			Config  map[string]any
			Created time.Time
			State   struct {
				First uint64 `json:"first_seq"`
				Last  uint64 `json:"last_seq"`
			}
		}
	}
	request(t, conn, "STREAM.LIST", struct{}{}, &list)

	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	for _, stream := range list.Streams {
		require.NoError(t, encoder.Encode(streamLine{Config: stream.Config, Created: stream.Created, First: stream.State.First}))
		for seq := max(stream.State.First, 1); seq <= stream.State.Last; seq++ {
			message, err := js.GetMsg(stream.Config["name"].(string), seq)
			if err == nats.ErrMsgNotFound {
				continue // A later value of the same key has replaced it.
			}
			require.NoError(t, err)
			line := streamLine{Subject: message.Subject, Header: message.Header}
			if utf8.Valid(message.Data) {
				line.Text = string(message.Data)
			} else {
				line.Binary = message.Data
			}
			require.NoError(t, encoder.Encode(line))
		}
	}
	return text.String()
}

// loadStreams creates the streams of a dump on an empty server.
func loadStreams(t *testing.T, server, dump string) {
	conn, js := connect(t, server)
	for _, line := range decode[streamLine](t, dump) {
		if line.Config != nil {
			// The time of creation identifies a log and its idempotency keys, but a client cannot set it.
			// jlq takes it from this key instead, which writers also add on servers that can lose the time.
			metadata := line.Config["metadata"].(map[string]any)
			if metadata["jlq.name"] != nil {
				metadata["jlq.created"] = cmp.Or[any](metadata["jlq.created"], line.Created.Format(time.RFC3339Nano))
			}
			line.Config["first_seq"] = line.First
			request(t, conn, "STREAM.CREATE."+line.Config["name"].(string), line.Config, &struct{}{})
			continue
		}
		// These headers were conditions of the original write, which the server would test again.
		maps.DeleteFunc(line.Header, func(name string, _ []string) bool {
			return strings.HasPrefix(name, "Nats-Expected-") || strings.HasPrefix(name, "Nats-Batch-")
		})
		_, err := js.PublishMsg(&nats.Msg{Subject: line.Subject, Header: line.Header, Data: append(line.Binary, line.Text...)})
		require.NoError(t, err, line.Subject)
	}
}

func connect(t *testing.T, server string) (*nats.Conn, nats.JetStreamContext) {
	conn, err := nats.Connect(server, nats.Timeout(patience))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := conn.JetStream(nats.MaxWait(patience))
	require.NoError(t, err)
	return conn, js
}

// request calls the JetStream API with plain JSON, because the client's types would drop the settings that it does not know.
func request(t *testing.T, conn *nats.Conn, subject string, body, reply any) {
	t.Helper()
	data, err := json.Marshal(body)
	require.NoError(t, err)
	message, err := conn.Request("$JS.API."+subject, data, patience)
	require.NoError(t, err)
	var failure struct{ Error map[string]any }
	require.NoError(t, json.Unmarshal(message.Data, &failure))
	require.Empty(t, failure.Error, subject)
	require.NoError(t, json.Unmarshal(message.Data, reply))
}
