package settings

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/record/charset"
	"example.com/jlq/internal/storage/segment"
)

const configFormat = 1

// key returns the name of the setting in jlq-config.json.
func (f field) key() string { return strings.ReplaceAll(f.name, "-", "_") }

// Encode returns the content of jlq-config.json, with one nonzero setting per line.
func Encode(c Values) []byte {
	data := fmt.Appendf(nil, "{\n  \"format\": %d", configFormat)
	for s, f := range c.fields(all) {
		text := c.Get(s)
		if text == "" {
			continue
		}
		if !json.Valid([]byte(text)) { // A value with a unit, such as 64M, is stored as a string.
			text = strconv.Quote(text)
		}
		data = fmt.Appendf(data, ",\n  %q: %s", f.key(), text)
	}
	return append(data, "\n}\n"...)
}

// Parse parses jlq-config.json. Unknown and repeated keys are errors, unlike in the other metadata files: people edit
// this file, and a mistake in its retention settings could delete records.
func Parse(data []byte) (Values, error) {
	data, err := charset.Decode(data)
	if err != nil {
		return Values{}, err
	}
	var values map[string]json.RawMessage
	err = json.Unmarshal(data, &values)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return Values{}, fmt.Errorf("line %d: %w", 1+bytes.Count(data[:max(syntax.Offset-1, 0)], []byte("\n")), err)
	}
	if err != nil || values == nil {
		return Values{}, errors.New("the file must hold one JSON object")
	}
	if text, ok := values["format"]; ok {
		switch format, err := strconv.Atoi(string(text)); {
		case err != nil || format < 1:
			return Values{}, fmt.Errorf("format must be the number %d", configFormat)
		case format > configFormat:
			return Values{}, fmt.Errorf("%w: format %d; the highest supported format is %d", segment.ErrNewerFormat, format, configFormat)
		}
	}

	// The map hides repeated keys, so read the members in order.
	var c Values
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	if _, err := dec.Token(); err != nil {
		return Values{}, err
	}
	for dec.More() {
		var value any
		token, err := dec.Token()
		if err != nil {
			return Values{}, err
		}
		if err := dec.Decode(&value); err != nil {
			return Values{}, err
		}
		key := fmt.Sprint(token)
		raw, first := values[key]
		if !first {
			return Values{}, fmt.Errorf("%q appears twice", key)
		}
		delete(values, key)
		if key == "format" {
			continue
		}
		s, err := settingOfKey(key)
		if err != nil {
			return Values{}, err
		}
		text, quoted := value.(string)
		if !quoted {
			text = string(raw)
		}
		if err := c.Set(s, text); err != nil {
			return Values{}, fmt.Errorf("%s: %w", key, err)
		}
	}
	return c, nil
}

func settingOfKey(key string) (Mask, error) {
	var suggestion string
	for s, f := range new(Values).fields(all) {
		if key == f.key() {
			return s, nil
		}
		if human.Distance(strings.ToLower(key), f.key()) <= 2 {
			suggestion = fmt.Sprintf(" (did you mean %q?)", f.key())
		}
	}
	return 0, fmt.Errorf("unknown setting %q%s", key, suggestion)
}
