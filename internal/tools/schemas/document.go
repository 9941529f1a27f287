package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"klamm/internal/base/spelling"
)

// maxDocumentDepth limits the nesting of a document, so that its record can be decoded again.
const maxDocumentDepth = maxAvroNesting / 2

// parseDocument returns JSON as nil, bool, json.Number, string, []any and map[string]any. Unlike json.Unmarshal, it
// refuses what would change unnoticed: a repeated name, and bytes that are not UTF-8.
func parseDocument(text []byte) (any, error) {
	if err := checkJSON(text); err != nil {
		return nil, err
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.UseNumber()
	return parseValue(in, 0)
}

// ErrNotJSON is the cause of the error for a document that is not JSON.
var ErrNotJSON = errors.New("it is not JSON")

func checkJSON(text []byte) error {
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			err = fmt.Errorf("%w, at byte %d", err, syntax.Offset)
		}
		return fmt.Errorf("%w: %w", ErrNotJSON, err)
	}
	if !utf8.Valid(text) {
		return errors.New("it is not UTF-8")
	}
	return nil
}

// parseValue reads the next value of valid JSON.
func parseValue(in *json.Decoder, depth int) (any, error) {
	token, err := in.Token()
	if _, opens := token.(json.Delim); !opens {
		return token, err
	}
	if depth >= maxDocumentDepth {
		return nil, errTooDeep
	}
	list, object := []any{}, map[string]any{}
	for in.More() {
		if token == json.Delim('[') {
			item, err := parseValue(in, depth+1)
			if err != nil {
				return nil, atIndex(len(list), err)
			}
			list = append(list, item)
			continue
		}
		key, _ := in.Token()
		name, _ := key.(string)
		if _, repeated := object[name]; repeated {
			return nil, atField(name, errors.New("it occurs twice"))
		}
		if object[name], err = parseValue(in, depth+1); err != nil {
			return nil, atField(name, err)
		}
	}
	if _, err := in.Token(); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	if token == json.Delim('[') {
		return list, nil
	}
	return object, nil
}

// fieldError is a fault below the top of a document. Each one is a step of its path.
type fieldError struct {
	step string // such as .address or [2]
	err  error
}

func (e *fieldError) Error() string {
	var path strings.Builder
	for {
		path.WriteString(e.step)
		inner, ok := e.err.(*fieldError)
		if !ok {
			return fmt.Sprintf("field %s: %v", shortened(strings.TrimPrefix(path.String(), "."), 200), e.err)
		}
		e = inner
	}
}

// atField returns the error of a member of an object, or nil.
func atField(name string, err error) error {
	if err == nil {
		return nil
	}
	return &fieldError{"." + name, err}
}

// atIndex returns the error of an element of an array, or nil.
func atIndex(i int, err error) error {
	if err == nil {
		return nil
	}
	return &fieldError{"[" + strconv.Itoa(i) + "]", err}
}

// depthOf returns the length of an error's path.
func depthOf(err error) (depth int) {
	for e, ok := err.(*fieldError); ok; e, ok = e.err.(*fieldError) {
		depth++
	}
	return depth
}

// mismatch is the error for a value that is not of some kind. Unions make many, so its text is made on demand.
type mismatch struct {
	want string
	got  any
}

func (m *mismatch) Error() string {
	got := "null"
	switch v := m.got.(type) {
	case map[string]any:
		got = "an object"
	case []any:
		got = "an array"
	case string:
		got = strconv.Quote(shortened(v, 40))
	case nil:
	default:
		got = shortened(fmt.Sprint(v), 40)
	}
	return fmt.Sprintf("want %s, not %s", shortened(m.want, 200), got)
}

func want(kind string, got any) error { return &mismatch{kind, got} }

func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return strings.ToValidUTF8(text[:most], "") + "…"
}

// numberOf returns a number as big × 10^-scale, with all its digits.
func numberOf(v any) (unscaled *big.Int, scale int, ok bool) {
	number, ok := v.(json.Number)
	if !ok || len(number) > 3*maxDecimal {
		return nil, 0, false
	}
	digits, exponent, hasExponent := strings.Cut(strings.ToLower(string(number)), "e")
	if hasExponent {
		shift, err := strconv.ParseInt(exponent, 10, 31)
		if err != nil {
			return nil, 0, false
		}
		scale = -int(shift)
	}
	whole, fraction, _ := strings.Cut(digits, ".")
	unscaled, ok = new(big.Int).SetString(whole+fraction, 10)
	return unscaled, scale + len(fraction), ok
}

// scaled returns a number × 10^scale, if that is a whole number.
func scaled(v any, scale int) (*big.Int, bool) {
	n, has, ok := numberOf(v)
	shift := scale - has
	if !ok || max(shift, -shift) > 3*maxDecimal {
		return nil, false
	}
	factor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(shift, -shift))), nil)
	if shift >= 0 {
		return n.Mul(n, factor), true
	}
	_, rest := n.QuoRem(n, factor, new(big.Int))
	return n, rest.Sign() == 0
}

// integerOf returns a whole number of some bits. It may be written like 1.0 or 1e3.
func integerOf(v any, bits int) (int64, error) {
	if number, ok := v.(json.Number); ok {
		if n, err := strconv.ParseInt(string(number), 10, bits); err == nil {
			return n, nil
		}
	}
	if n, ok := scaled(v, 0); ok && n.BitLen() < bits {
		return n.Int64(), nil
	}
	return 0, want("an integer of "+strconv.Itoa(bits)+" bits", v)
}

// unsignedOf is integerOf for a number without a sign.
func unsignedOf(v any, bits int) (uint64, error) {
	if n, ok := scaled(v, 0); ok && n.Sign() >= 0 && n.BitLen() <= bits {
		return n.Uint64(), nil
	}
	return 0, want("an unsigned integer of "+strconv.Itoa(bits)+" bits", v)
}

// floatOf is the inverse of jsonWriter.float.
func floatOf(v any, bits int) (float64, error) {
	switch v := v.(type) {
	case json.Number:
		if f, err := strconv.ParseFloat(string(v), bits); err == nil {
			return f, nil
		}
		return 0, want("a number that fits "+strconv.Itoa(bits)+" bits", v)
	case string:
		switch v {
		case "NaN":
			return math.NaN(), nil
		case "Infinity":
			return math.Inf(1), nil
		case "-Infinity":
			return math.Inf(-1), nil
		}
	}
	return 0, want("a number", v)
}

// bytesOf is the inverse of jsonWriter.binary and jsonWriter.text.
func bytesOf(v any, kind string) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return []byte(v), nil
	case map[string]any:
		if text, ok := v["base64"].(string); ok && len(v) == 1 {
			b, err := base64.StdEncoding.DecodeString(text)
			return b, atField("base64", err)
		}
	}
	return nil, want(kind, v)
}

const textOrBase64 = `a string or {"base64": "..."}`

// twosComplement returns the shortest form of a number, with the highest byte first, in at least size bytes.
func twosComplement(n *big.Int, size int) []byte {
	magnitude := n
	if n.Sign() < 0 {
		magnitude = new(big.Int).Not(n)
	}
	b := magnitude.FillBytes(make([]byte, max(magnitude.BitLen()/8+1, size)))
	for i := 0; n.Sign() < 0 && i < len(b); i++ {
		b[i] = ^b[i]
	}
	return b
}

// unknownField returns the error for the first member of an object that its type lacks, or nil.
func unknownField(object map[string]any, typeName string, names []string, has func(string) bool) error {
	var unknown []string
	for name := range object {
		if !has(name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	name := slices.Min(unknown)
	return atField(name, &noField{typeName, name, names})
}

type noField struct {
	typeName, name string
	names          []string
}

func (e *noField) Error() string {
	if near := spelling.Nearest(shortened(e.name, 200), e.names); near != "" {
		return fmt.Sprintf("%s has no such field, but it has %s", e.typeName, near)
	}
	return e.typeName + " has no such field"
}
