package server

import (
	"bytes"

	"example.com/jlq/internal/record/charset"
)

// toUTF8 returns the text of a body. It returns body itself unless a byte order mark names another encoding.
func (c *call) toUTF8(body []byte, memory *quota) ([]byte, error) {
	if charset.Of(body) == "" {
		return body, nil
	}
	most := len(body)*3/2 + bytes.MinRead // Two bytes take up to three in UTF-8.
	if err := c.reserveMemory(memory, most); err != nil {
		return nil, err
	}
	text := bytes.NewBuffer(make([]byte, 0, most))
	_, err := text.ReadFrom(charset.NewReader(bytes.NewReader(body)))
	return text.Bytes(), err
}

// textBody is like [call.body] for a route that takes only text.
func (c *call) textBody(limit int, memory *quota) ([]byte, error) {
	body, err := c.body(limit, memory)
	if err != nil {
		return nil, err
	}
	return c.toUTF8(body, memory)
}
