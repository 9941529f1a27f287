package schemas

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/avro"
)

var errTooMuchWork = errors.New("its unions have too many branches to try, or its defaults are too large")

// avroWriter converts a document to Avro's binary encoding. It is the inverse of avroReader.
type avroWriter struct {
	types avroTypes
	out   []byte
	// steps is the work that is left. The branches of nested unions, and defaults of defaults, multiply each other.
	steps int
	// inDefault is set within a default, whose unions have the first branch that fits.
	inDefault bool
}

func encodeAvro(root *avro.SchemaNode, types avroTypes, document any, size int) ([]byte, error) {
	w := avroWriter{types: types, steps: 1<<20 + 16*size}
	err := w.value(root, "", document, 0)
	if w.steps < 0 {
		return nil, errTooMuchWork
	}
	if err != nil {
		return nil, err
	}
	if root.Type == "bytes" { // Confluent's serializers write no length
		_, n := binary.Varint(w.out)
		return w.out[n:], nil
	}
	return w.out, nil
}

func (w *avroWriter) long(v int64) { w.out = binary.AppendVarint(w.out, v) }

func (w *avroWriter) sized(b []byte) {
	w.long(int64(len(b)))
	w.out = append(w.out, b...)
	w.steps -= len(b) / 8
}

// resolve returns the type that a node names, or the node itself.
func (w *avroWriter) resolve(n *avro.SchemaNode, namespace string) *avro.SchemaNode {
	switch n.Type {
	case "null", "boolean", "int", "long", "float", "double", "string", "bytes", "fixed", "enum", "union", "array", "map",
		"record", "error":
		return n
	}
	return cmp.Or(w.types[avroName{namespace, n.Type}], w.types[avroName{name: n.Type}], n)
}

// value converts one value. namespace is that of the record around it.
func (w *avroWriter) value(n *avro.SchemaNode, namespace string, v any, depth int) error {
	if w.steps--; w.steps < 0 {
		return errTooMuchWork
	}
	if depth > maxAvroNesting {
		return errTooDeep
	}
	switch n = w.resolve(n, namespace); n.Type {
	case "union":
		return w.union(n, namespace, v, depth)
	case "array":
		return w.array(n, namespace, v, depth)
	case "map":
		return w.entries(n, namespace, v, depth)
	case "record", "error":
		return w.record(n, v, depth)
	}
	return w.scalar(n, v)
}

func (w *avroWriter) scalar(n *avro.SchemaNode, v any) error {
	switch n.Type {
	case "null":
		if v != nil {
			return want("null", v)
		}
	case "boolean":
		b, ok := v.(bool)
		if !ok {
			return want("true or false", v)
		}
		if b {
			w.out = append(w.out, 1)
		} else {
			w.out = append(w.out, 0)
		}
	case "int", "long":
		i, err := avroIntegerOf(n, v)
		w.long(i)
		return err
	case "float":
		f, err := floatOf(v, 32)
		w.out = binary.LittleEndian.AppendUint32(w.out, math.Float32bits(float32(f)))
		return err
	case "double":
		f, err := floatOf(v, 64)
		w.out = binary.LittleEndian.AppendUint64(w.out, math.Float64bits(f))
		return err
	case "string":
		b, err := bytesOf(v, "a string")
		if err == nil && n.LogicalType == "uuid" && !w.inDefault { // Java's consumers fail on other strings
			_, err = uuidOf(v)
		}
		w.sized(b)
		return err
	case "bytes":
		b, err := avroBytesOf(n, v)
		w.sized(b)
		return err
	case "fixed":
		b, err := avroBytesOf(n, v)
		if err == nil && len(b) != n.Size {
			return fmt.Errorf("want %d bytes, not %d", n.Size, len(b))
		}
		w.out, w.steps = append(w.out, b...), w.steps-len(b)/8
		return err
	case "enum":
		symbol, _ := v.(string)
		i := slices.Index(n.Symbols, symbol)
		w.steps -= len(n.Symbols) / 64
		if i < 0 {
			return want("one of "+strings.Join(n.Symbols[:min(len(n.Symbols), 50)], ", "), v)
		}
		w.long(int64(i))
	default:
		return fmt.Errorf("the type %s is not defined", n.Type)
	}
	return nil
}

func (w *avroWriter) array(n *avro.SchemaNode, namespace string, v any, depth int) error {
	items, ok := v.([]any)
	if !ok {
		return want("an array", v)
	}
	if len(items) > 0 {
		w.long(int64(len(items)))
	}
	for i, item := range items {
		if err := w.value(n.Items, namespace, item, depth+1); err != nil {
			return atIndex(i, err)
		}
	}
	w.long(0)
	return nil
}

// entries writes a map in the order of its keys, so that equal documents become equal keys of records.
func (w *avroWriter) entries(n *avro.SchemaNode, namespace string, v any, depth int) error {
	object, ok := v.(map[string]any)
	if !ok {
		return want("an object", v)
	}
	w.steps -= len(object)
	if len(object) > 0 {
		w.long(int64(len(object)))
	}
	for _, key := range slices.Sorted(maps.Keys(object)) {
		w.sized([]byte(key))
		if err := w.value(n.Values, namespace, object[key], depth+1); err != nil {
			return atField(key, err)
		}
	}
	w.long(0)
	return nil
}

var errMissing = errors.New("it is missing, and has no default")

func (w *avroWriter) record(n *avro.SchemaNode, v any, depth int) error {
	object, ok := v.(map[string]any)
	if !ok {
		return want("an object", v)
	}
	known := 0
	for i := range n.Fields {
		if _, ok := object[n.Fields[i].Name]; ok {
			known++
		}
	}
	w.steps -= len(n.Fields)
	if known < len(object) {
		w.steps -= len(object)
		names, has := make([]string, len(n.Fields)), map[string]bool{}
		for i := range n.Fields {
			names[i], has[n.Fields[i].Name] = n.Fields[i].Name, true
		}
		return unknownField(object, shortName(n.Name), names, func(name string) bool { return has[name] })
	}
	for i := range n.Fields {
		f, err := &n.Fields[i], errMissing
		if value, ok := object[f.Name]; ok {
			err = w.value(&f.Type, n.Namespace, value, depth+1)
		} else if f.HasDefault {
			was := w.inDefault
			w.inDefault = true
			err = w.value(&f.Type, n.Namespace, documentOf(f.Default), depth+1)
			w.inDefault = was
		}
		if err != nil {
			return atField(f.Name, err)
		}
	}
	return nil
}

// documentOf converts a default to the types of parseDocument. Only bytes stay as they are.
func documentOf(v any) any {
	switch v := v.(type) {
	case int32, int64:
		return json.Number(fmt.Sprint(v))
	case float32:
		return documentOf(float64(v))
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return strings.NewReplacer("+Inf", "Infinity", "-Inf", "-Infinity").Replace(fmt.Sprint(v))
		}
		return json.Number(strconv.FormatFloat(v, 'g', -1, 64))
	case []any:
		items := make([]any, len(v))
		for i := range v {
			items[i] = documentOf(v[i])
		}
		return items
	case map[string]any:
		object := make(map[string]any, len(v))
		for name := range v {
			object[name] = documentOf(v[name])
		}
		return object
	}
	return v
}

// union writes the branch that fits a value best. It also takes {"type": value}, as in Avro's own JSON.
func (w *avroWriter) union(n *avro.SchemaNode, namespace string, v any, depth int) error {
	start, order := len(w.out), make([]int, len(n.Branches))
	try := func(i int, v any) error {
		w.out = binary.AppendVarint(w.out[:start], int64(i))
		return w.value(&n.Branches[i], namespace, v, depth+1)
	}
	branch := func(i int) *avro.SchemaNode { return w.resolve(&n.Branches[i], namespace) }
	for i := range order {
		order[i] = i
	}
	w.steps -= len(order)
	if !w.inDefault {
		slices.SortStableFunc(order, func(a, b int) int { return rank(branch(a), v) - rank(branch(b), v) })
	}
	var closest error
	var names []string
	for _, i := range order {
		err := try(i, v)
		if err == nil || w.steps < 0 {
			return err
		}
		if branch(i).Type != "null" {
			names = append(names, branchName(branch(i)))
			if closest == nil || depthOf(err) > depthOf(closest) {
				closest = err
			}
		}
	}
	if object, _ := v.(map[string]any); len(object) == 1 {
		for _, i := range order {
			for _, name := range []string{branchName(branch(i)), shortName(branchName(branch(i)))} {
				if inner, ok := object[name]; ok {
					return atField(name, try(i, inner))
				}
			}
		}
	}
	if len(names) == 1 || depthOf(closest) > 0 {
		return closest
	}
	return want(cmp.Or(strings.Join(names, " or "), "null"), v)
}

func branchName(n *avro.SchemaNode) string {
	switch n.Type {
	case "record", "error", "enum", "fixed":
		return strings.TrimPrefix(n.Namespace+"."+shortName(n.Name), ".")
	}
	return n.Type
}

// rank orders the branches of a union for a value, the lowest first. JSON does not tell a long from a double, or a
// date from a string. So those come first that would show the value as it is written, and the narrow before the wide.
func rank(n *avro.SchemaNode, v any) int {
	const narrow, plain, wide, rounded = 0, 1, 2, 3
	number, isNumber := v.(json.Number)
	_, isTime := avroTimes[n.LogicalType]
	switch {
	case isTime && isNumber:
		return rounded
	case n.Type == "int" || n.Type == "long":
		if strings.ContainsAny(string(number), ".eE") {
			return rounded
		}
		return narrow
	case n.Type == "float":
		single, _ := strconv.ParseFloat(string(number), 32)
		double, _ := strconv.ParseFloat(string(number), 64)
		if strconv.FormatFloat(single, 'g', -1, 32) != strconv.FormatFloat(double, 'g', -1, 64) {
			return rounded
		}
		return wide
	case n.Type == "double", n.Type == "map":
		return wide
	case n.Type == "string":
		if _, isText := v.(string); isText {
			return plain
		}
		return rounded // bytes are the better place for base64
	case (n.Type == "bytes" || n.Type == "fixed") && n.LogicalType == "":
		if _, isText := v.(string); isText {
			return wide
		}
		return plain
	case isNumber:
		return plain // a decimal
	}
	return narrow
}

// avroIntegerOf is the inverse of avroInteger.
func avroIntegerOf(n *avro.SchemaNode, v any) (int64, error) {
	bits := 64
	if n.Type == "int" {
		bits = 32
	}
	kind, isTime := avroTimes[n.LogicalType]
	if _, isNumber := v.(json.Number); isNumber || !isTime {
		return integerOf(v, bits)
	}
	text, _ := v.(string)
	layout := strings.TrimRight(kind.layout, ".0Z") // Parse takes any fraction after the seconds
	if strings.HasSuffix(kind.layout, "Z") {
		layout = time.RFC3339
	}
	t, err := time.Parse(layout, text)
	if kind.isOfDay {
		t = t.AddDate(1970, 0, 0)
	}
	nanos := new(big.Int).Mul(big.NewInt(t.Unix()), big.NewInt(int64(time.Second)))
	nanos.Add(nanos, big.NewInt(int64(t.Nanosecond())))
	units, rest := nanos.QuoRem(nanos, big.NewInt(int64(kind.unit)), new(big.Int))
	if err != nil || rest.Sign() != 0 || !units.IsInt64() {
		example := time.Date(2026, 12, 17, 14, 30, 0, 0, time.UTC).Format(kind.layout)
		return 0, want(fmt.Sprintf("a %s such as %q", n.LogicalType, example), v)
	}
	return units.Int64(), nil
}

// avroBytesOf is the inverse of avroReader.logicalBytes.
func avroBytesOf(n *avro.SchemaNode, v any) ([]byte, error) {
	if b, isDefault := v.([]byte); isDefault {
		return b, nil
	}
	switch {
	case n.LogicalType == "decimal":
		unscaled, ok := scaled(v, n.Scale)
		if !ok || len(new(big.Int).Abs(unscaled).String()) > n.Precision || n.Size > maxDecimal {
			return nil, want(fmt.Sprintf("a number with at most %d digits before the point and %d after it",
				n.Precision-n.Scale, n.Scale), v)
		}
		return twosComplement(unscaled, n.Size), nil
	case n.LogicalType == "big-decimal":
		unscaled, scale, ok := numberOf(v)
		if !ok {
			return nil, want("a number", v)
		}
		var inner avroWriter
		inner.sized(twosComplement(unscaled, 0))
		inner.long(int64(scale))
		return inner.out, nil
	case n.LogicalType == "uuid" && n.Size == 16:
		return uuidOf(v)
	case n.LogicalType == "duration" && n.Size == 12:
		return durationOf(v)
	}
	return bytesOf(v, textOrBase64)
}

func uuidOf(v any) ([]byte, error) {
	text, _ := v.(string)
	b, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil || len(b) != 16 {
		return nil, want("a UUID", v)
	}
	return b, nil
}

func durationOf(v any) (b []byte, _ error) {
	object, _ := v.(map[string]any)
	for _, name := range []string{"months", "days", "milliseconds"} {
		n, err := unsignedOf(object[name], 32)
		if err != nil || len(object) != 3 {
			return nil, want("an object with months, days and milliseconds", v)
		}
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	return b, nil
}
