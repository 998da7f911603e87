package filter

import (
	"bytes"
	"slices"

	"example.com/jlq/internal/record/jsonl"
	"example.com/jlq/internal/record/numeral"
)

// conversion is a function that turns a value into a number before it is compared.
type conversion uint8

const (
	asIs conversion = iota
	toNumber
	toLevel
	toNamedLevel // level(PATH)
	toDuration
	toSize
	toVersion
	// toTime has no function in the filter language, because a time such as @-3h implies it.
	toTime
)

var conversions = map[string]conversion{"number": toNumber, "level": toLevel, "duration": toDuration, "size": toSize, "version": toVersion}

// conversionNames holds the name of each conversion's function. For a duration, a size or a
// version, it also holds a valid value for error messages.
var conversionNames = [...]struct{ function, example string }{
	toNumber:     {"number", ""},
	toNamedLevel: {"level", ""},
	toDuration:   {"duration", `"1.5s"`},
	toSize:       {"size", `"10MB"`},
	toVersion:    {"version", `"1.10.2"`},
}

// conversion reads level() or a function of a path, such as number(PATH).
func (p *parser) conversion(c conversion) (operand, error) {
	start, name := p.pos, p.peekWord()
	p.takeWord(name)
	p.take("(")
	if c == toLevel {
		if p.take(")") {
			return operand{isPath: true, convert: c, start: start, end: p.pos}, nil
		}
		c = toNamedLevel
	}
	if rest := p.rest(); rest == "" || rest[0] != '.' {
		return operand{}, p.fail(p.pos, "the argument of %s must be a path such as .a", name)
	}
	o, err := p.path()
	o.convert = c
	if err == nil && !p.take(")") {
		err = p.fail(p.pos, "expected ) after the argument of %s", name)
	}
	return o, err
}

// checkConversion rejects a condition that a converted value could never satisfy. It replaces
// literals such as "warn" and "10MB" by the numbers that they convert to. If e compares two paths,
// a conversion of either one applies to both.
func (p *parser) checkConversion(e *expr) error {
	c := max(e.left.convert, e.right.convert)
	if c == asIs && e.ordersLevels() {
		c = toNamedLevel
	}
	e.left.convert = c
	if c == asIs || e.op == opTruthy || e.op == opExists {
		return nil
	}
	for _, o := range e.others() {
		switch {
		case string(o.raw) == "null" && !e.op.orders():
		case c == toNumber:
			if !o.isPath && o.kind != kindNumber {
				return p.fail(e.start, "number() can only be compared with a number or a path")
			}
		case c >= toDuration:
			if o.isPath {
				continue
			}
			o.raw, o.kind = c.apply(o.raw), kindNumber
			if o.raw == nil {
				return p.fail(e.start, "%s() can only be compared with a path or a string such as %s", conversionNames[c].function, conversionNames[c].example)
			}
			o.number, o.small = parseNumber(o.raw)
		case o.kind != kindString:
			return p.fail(e.start, `level() can only be compared with a name such as "warn"`)
		default:
			level, err := jsonl.ParseLevel(o.text)
			if err != nil {
				return p.fail(o.start, "%v", err)
			}
			o.raw, o.kind = digits[level:level+1], kindNumber
			o.number, o.small = parseNumber(o.raw)
		}
	}
	return nil
}

// ordersLevels reports whether e is like .level >= "warn", which means level(.level) >= "warn". In the order of the
// alphabet, "error" would be below "warn".
func (e *expr) ordersLevels() bool {
	if !e.op.orders() || e.right.kind != kindString || !suggestsLevel(formatPath(e.left.path)) {
		return false
	}
	_, err := jsonl.ParseLevel(e.right.text)
	return err == nil
}

// others returns the operands that the left one is compared with. For a condition
// other than a comparison, it returns one zero operand.
func (e *expr) others() (all []*operand) {
	for i := range e.list {
		all = append(all, &e.list[i])
	}
	if e.op != opIn {
		all = append(all, &e.right)
	}
	return all
}

var digits = []byte("0123456789")

// apply converts a raw value to a JSON number. It returns nil if c cannot read the value. For
// toLevel, value must already be the number of a level, and is returned unchanged.
func (c conversion) apply(value []byte) []byte {
	switch c {
	case toNumber:
		return numeral.Of(value)
	case toLevel:
		return value
	case toNamedLevel:
		return levelNumber(jsonl.NamedLevel(value))
	}
	return c.quantity(value)
}

// Convert applies the filter function of the given name, such as "duration", to a raw value. It
// returns the JSON number by which a filter orders the value, or nil if the function cannot read
// it. The result may share memory with value.
func Convert(function string, value []byte) []byte {
	if function == "level" {
		return toNamedLevel.apply(value)
	}
	return conversions[function].apply(value)
}

func levelNumber(l jsonl.Level) []byte {
	if l == 0 {
		return nil
	}
	return digits[l : l+1]
}

// hasDigits reports whether a raw value has a digit, apart from those that spell an escape such as \u00e9.
func hasDigits(value []byte) bool {
	if bytes.IndexByte(value, '\\') >= 0 {
		var room [128]byte
		return slices.ContainsFunc(jsonl.AppendUnescaped(room[:0], value), isDigit)
	}
	return slices.ContainsFunc(value, isDigit)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isASCIILetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
