package schemas

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// This file reads the numbers and bytes of a document. jsonWriter writes them.

// isNumber reports whether a text is a number of JSON, and nothing else.
func isNumber(text []byte) bool {
	return len(text) > 0 && (text[0] == '-' || isDigit(text[0])) && isDigit(text[len(text)-1]) &&
		jsontext.Value(text).IsValid()
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// unquotedNumber returns the number in a string, and any other value as it is.
func unquotedNumber(v value) value {
	if v.kind() == str && isNumber(v.text()) {
		return scalarOf(number, v.text())
	}
	return v
}

// numberOf returns a number as unscaled × 10^-scale, with all its digits.
func numberOf(v value) (unscaled *big.Int, scale int, ok bool) {
	if v.kind() != number || len(v.text()) > 4*maxDecimal {
		return nil, 0, false
	}
	digits := v.text()
	if e := bytes.IndexAny(digits, "eE"); e >= 0 {
		shift, err := strconv.ParseInt(string(digits[e+1:]), 10, 64)
		if err != nil || shift < math.MinInt32 || shift > -math.MinInt32 {
			return nil, 0, false
		}
		digits, scale = digits[:e], -int(shift)
	}
	whole, fraction, _ := bytes.Cut(digits, []byte{'.'})
	if scale += len(fraction); scale != int(int32(scale)) {
		return nil, 0, false
	}
	if n, err := strconv.ParseInt(string(whole)+string(fraction), 10, 64); err == nil {
		return big.NewInt(n), scale, true
	}
	unscaled, ok = new(big.Int).SetString(string(whole)+string(fraction), 10)
	return unscaled, scale, ok
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

// scaled returns a number × 10^scale, if that is a whole number.
func scaled(v value, scale int) (*big.Int, bool) {
	n, has, ok := numberOf(v)
	switch shift := scale - has; {
	case !ok || max(shift, -shift) > 3*maxDecimal:
		return nil, false
	case shift == 0:
		return n, true
	case shift > 0:
		return n.Mul(n, powerOfTen(shift)), true
	default:
		_, rest := n.QuoRem(n, powerOfTen(-shift), new(big.Int))
		return n, rest.Sign() == 0
	}
}

// appendDigits appends a number without its sign.
func appendDigits(b []byte, n *big.Int) []byte {
	if n.BitLen() < 64 {
		return strconv.AppendInt(b, max(n.Int64(), -n.Int64()), 10)
	}
	return append(b, strings.TrimPrefix(n.String(), "-")...)
}

// precisionOf returns the number of digits of a number.
func precisionOf(n *big.Int) int {
	var digits [20]byte
	return len(appendDigits(digits[:0], n))
}

// integerOf returns a whole number of some bits. It may be written like 1.0 or 1e3.
func integerOf(v value, bits int) (int64, error) {
	if v.kind() == number {
		if n, err := strconv.ParseInt(string(v.text()), 10, bits); err == nil {
			return n, nil
		}
	}
	if n, ok := scaled(v, 0); ok && n.BitLen() < bits {
		return n.Int64(), nil
	}
	return 0, want("an integer of "+strconv.Itoa(bits)+" bits", v)
}

// unsignedOf is integerOf for a number without a sign.
func unsignedOf(v value, bits int) (uint64, error) {
	if v.kind() == number {
		if n, err := strconv.ParseUint(string(v.text()), 10, bits); err == nil {
			return n, nil
		}
	}
	if n, ok := scaled(v, 0); ok && n.Sign() >= 0 && n.BitLen() <= bits {
		return n.Uint64(), nil
	}
	return 0, want("an unsigned integer of "+strconv.Itoa(bits)+" bits", v)
}

// floatOf returns the bits of a float or a double. It is the inverse of jsonWriter.float.
func floatOf(v value, bits int) (uint64, error) {
	var f float64
	switch text := v.text(); {
	case v.kind() == number:
		var err error
		if f, err = strconv.ParseFloat(string(text), bits); err != nil {
			return 0, want("a number that fits "+strconv.Itoa(bits)+" bits", v)
		}
	case string(text) == "NaN":
		f = math.Float64frombits(0x7ff8 << 48) // as in Java and C
	case string(text) == "Infinity":
		f = math.Inf(1)
	case string(text) == "-Infinity":
		f = math.Inf(-1)
	default:
		return 0, want("a number", v)
	}
	if bits == 32 {
		return uint64(math.Float32bits(float32(f))), nil
	}
	return math.Float64bits(f), nil
}

// booleanOf returns 1 for true and 0 for false.
func booleanOf(v value) (byte, error) {
	switch {
	case v.kind() != boolean:
		return 0, want("true or false", v)
	case v.text()[0] == 't':
		return 1, nil
	}
	return 0, nil
}

// bytesOf is the inverse of jsonWriter.binary and jsonWriter.text.
func bytesOf(v value, kind string) ([]byte, error) {
	if v.kind() == str {
		return v.text(), nil
	}
	if encoded := v.member("base64"); encoded != nil && encoded.kind() == str && v.len() == 1 {
		b, err := base64.StdEncoding.AppendDecode(nil, encoded.text())
		return b, atField("base64", err)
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

// fromTwosComplement is the inverse of twosComplement.
func fromTwosComplement(b []byte) *big.Int {
	n := new(big.Int).SetBytes(b)
	if len(b) > 0 && b[0] >= 0x80 {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
	}
	return n
}
