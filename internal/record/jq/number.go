package jq

import (
	"bytes"
	"math"
	"strconv"

	"github.com/itchyny/gojq"

	"example.com/jlq/internal/record/jsonl"
)

// number is a numeric value as gojq sees it: a float, or an integer whose magnitude is
// below maxExact.
type number struct {
	value float64
	float bool
}

// maxExact is the magnitude from which float64 no longer holds every integer.
const maxExact = 1 << 53

func (n number) whole() bool { return n.value == math.Trunc(n.value) }

// appendNumber appends n as gojq prints it. exact is false for NaN and the infinities,
// which JSON cannot represent.
func appendNumber(dst []byte, n number) (_ []byte, exact bool) {
	size := math.Abs(n.value)
	switch {
	case size == 0 && math.Signbit(n.value):
		return append(dst, "-0"...), true
	case size < maxExact && n.whole():
		return strconv.AppendInt(dst, int64(n.value), 10), true
	case size >= 1e-6 && size < 1e21:
		return strconv.AppendFloat(dst, n.value, 'f', -1, 64), true
	}
	text, err := gojq.Marshal(n.value)
	return append(dst, text...), err == nil && size <= math.MaxFloat64
}

// appendComputed appends the text of n, and remembers which number that text stands for.
func (e *evaluator) appendComputed(dst []byte, n number) []byte {
	out, exact := appendNumber(dst, n)
	e.remember(out[len(dst):], n)
	e.unsure = e.unsure || !exact
	return out
}

// number returns the value of v. It leaves long integers to gojq.
func (e *evaluator) number(v []byte) number {
	if n, ok := e.recall(v); ok {
		return n
	}
	n, ok := parseNumber(v)
	e.unsure = e.unsure || !ok
	return n
}

func (e *evaluator) pushNumber(n number) {
	start := len(e.built)
	e.built = e.appendComputed(e.built, n)
	e.push(e.built[start:])
}

// parseNumber returns false unless v is a finite float or an integer below maxExact.
func parseNumber(v []byte) (_ number, ok bool) {
	switch value, units, places, short := jsonl.ShortDecimal(v); {
	case short && places > 0:
		return number{value, true}, true
	case short || !isNumber(v):
		return number{value: float64(units)}, short
	}
	value, err := strconv.ParseFloat(view(v), 64)
	float := bytes.ContainsAny(v, ".eE")
	return number{value, float}, err == nil && (float || math.Abs(value) < maxExact)
}

// calculate applies +, -, * or / to two numbers.
func (e *evaluator) calculate(op gojq.Operator, a, b number) {
	n := number{float: a.float || b.float}
	switch op {
	case gojq.OpAdd:
		n.value = a.value + b.value
	case gojq.OpSub:
		n.value = a.value - b.value
	case gojq.OpMul:
		n.value = a.value * b.value
	case gojq.OpDiv:
		n.value = a.value / b.value // pushNumber rejects the result of a division by zero
		n.float = n.float || b.value == 0 || int64(a.value)%int64(b.value) != 0
	}
	if !n.float {
		e.unsure = e.unsure || math.Abs(n.value) >= maxExact
		n.value = float64(int64(n.value)) // integers have no -0
	}
	e.pushNumber(n)
}
