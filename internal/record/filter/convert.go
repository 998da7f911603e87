package filter

import (
	"bytes"
	"regexp"
	"slices"

	"example.com/jlq/internal/record/jsonl"
)

// conversion is a function that turns a value into a number before it is compared.
type conversion uint8

const (
	asIs conversion = iota
	toNumber
	toLevel
)

var conversions = map[string]conversion{"number": toNumber, "level": toLevel}

// conversion reads number(PATH) or level().
func (p *parser) conversion(c conversion) (operand, error) {
	p.takeWord(p.peekWord())
	p.take("(")
	if c == toLevel {
		if !p.take(")") {
			return operand{}, p.fail(p.pos, `level takes no argument: level() >= "warn"`)
		}
		return operand{isPath: true, convert: c}, nil
	}
	if rest := p.rest(); rest == "" || rest[0] != '.' {
		return operand{}, p.fail(p.pos, "the argument of number must be a path such as .a")
	}
	o, err := p.path()
	if o.convert = c; err == nil && !p.take(")") {
		err = p.fail(p.pos, "expected ) after the argument of number")
	}
	return o, err
}

// checkConversion rejects a condition that a converted value could never satisfy, and
// replaces level names by numbers. A conversion of one path also applies to the other.
func (p *parser) checkConversion(e *expr) error {
	c := max(e.left.convert, e.right.convert)
	if e.left.convert = c; c == asIs || e.op == opTruthy || e.op == opExists {
		return nil
	}
	for _, o := range e.others() {
		switch {
		case string(o.raw) == "null" && !e.op.orders():
		case c == toNumber:
			if !o.isPath && o.kind != kindNumber {
				return p.fail(e.start, "number() can only be compared with a number or a path")
			}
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

// apply returns a JSON number, or nil if value has none.
func (c conversion) apply(value []byte) []byte {
	if c == toNumber {
		return Number(value)
	}
	if level, ok := jsonl.LevelOf(value); ok {
		return digits[level : level+1]
	}
	return nil
}

// looseNumber captures the minus sign, integer part, fraction and exponent.
var looseNumber = regexp.MustCompile(`^(?:\+|(-))?(\d*)\.?(\d*)([eE][+-]?\d+)?$`)

// Number returns the JSON number that a raw value is or, as a string, contains. It
// returns nil for other values. A string may have surrounding white space, a plus sign,
// leading zeros, and no digit on one side of the point. The result may be part of value.
func Number(value []byte) []byte {
	if k := kindOf(value); k == kindNumber {
		return value
	} else if k != kindString {
		return nil
	}
	text := inside(value)
	if bytes.IndexByte(text, '\\') >= 0 {
		text = jsonl.AppendUnescaped(nil, text)
	}
	text = bytes.TrimSpace(text)
	if !bytes.ContainsAny(text, "0123456789") || len(bytes.TrimLeft(text, "0123456789+-.eE")) > 0 {
		return nil
	}
	if jsonl.CheckStrict(text, -1) == nil {
		return text
	}
	m := looseNumber.FindSubmatch(text)
	if m == nil || len(m[2])+len(m[3]) == 0 {
		return nil
	}
	whole := bytes.TrimLeft(m[2], "0")
	if len(whole) == 0 {
		whole = digits[:1]
	}
	if len(m[3]) == 0 {
		return slices.Concat(m[1], whole, m[4])
	}
	return slices.Concat(m[1], whole, []byte("."), m[3], m[4])
}
