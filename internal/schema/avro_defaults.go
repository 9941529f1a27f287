package schema

import (
	"encoding/json"
	"slices"
	"strconv"
)

// avroDefault is a field whose default is checked when all types are known.
type avroDefault struct {
	field *avroField
	at    *fieldPath
}

func (p *avroParser) checkDefaults() error {
	for _, d := range p.defaults {
		f := d.field
		switch {
		case !p.strict || p.fits(f.value, f.typ, 0):
		case p.steps > maxSteps:
			return d.at.errorf("the default takes too long to check, or contains itself; use a simpler one")
		case f.value == nil:
			p.flaw(d.at, `the default null does not fit %s; put the type in a union with "null"`, f.typ.describe())
		default:
			p.flaw(d.at, "the default %s does not fit %s", avroValueText(f.value), f.typ.describe())
		}
	}
	return nil
}

// fits reports whether a value may be the default of a type. Like Java, it does not look into strings, and accepts the
// value of any branch for a union. Unions of records make the work exponential, so it counts steps.
func (p *avroParser) fits(value any, t *avroType, depth int) bool {
	if p.steps++; depth > 2*MaxDepth {
		p.steps += maxSteps
	}
	if p.steps > maxSteps {
		return false
	}
	switch t = t.definition(); t.class() {
	case "null":
		return value == nil
	case "boolean":
		_, ok := value.(bool)
		return ok
	case "int":
		return isAvroInteger(value, 32)
	case "long":
		return isAvroInteger(value, 64)
	case "float", "double":
		_, ok := value.(json.Number)
		return ok || depth == 0 && isAvroFloatText(value)
	case "union":
		return slices.ContainsFunc(t.branches, func(b *avroType) bool { return p.fits(value, b, depth+1) })
	case "array":
		list, ok := value.([]any)
		return ok && !slices.ContainsFunc(list, func(item any) bool { return !p.fits(item, t.element, depth+1) })
	case "map":
		o, ok := value.(map[string]any)
		for _, item := range o {
			if !p.fits(item, t.element, depth+1) {
				return false
			}
		}
		return ok
	case "record":
		o, ok := value.(map[string]any)
		return ok && p.fitsFields(o, t.fields, depth+1)
	}
	_, ok := value.(string)
	return ok
}

func (p *avroParser) fitsFields(o map[string]any, fields []avroField, depth int) bool {
	for i := range fields {
		f := &fields[i]
		p.steps += stepsFor(f.name)
		value, ok := o[f.name]
		if !ok {
			value, ok = f.value, f.hasDefault
		}
		if !ok || !p.fits(value, f.typ, depth) {
			return false
		}
	}
	return true
}

func isAvroInteger(value any, bits int) bool {
	literal, _ := value.(json.Number)
	if len(literal) > 20 {
		return false
	}
	_, err := strconv.ParseInt(string(literal), 10, bits)
	return err == nil
}

// isAvroFloatText reports whether a value is a number in quotes, which is the only way to write NaN and infinity.
func isAvroFloatText(value any) bool {
	s, _ := value.(string)
	_, err := strconv.ParseFloat(s, 64)
	return err == nil
}
