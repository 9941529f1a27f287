package schema

import (
	"iter"
	"strings"
)

// ProtobufTokens yields the offset and the text of each comment, string, name, number and sign. A name includes its
// dots and hyphens. The text need not be valid.
func ProtobufTokens(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for at := 0; at < len(text); {
			if text[at] <= ' ' {
				at++
				continue
			}
			token := text[at : at+tokenLength(text[at:])]
			if !yield(at, token) {
				return
			}
			at += len(token)
		}
	}
}

// tokenLength returns the length of the token with which a text begins.
func tokenLength(text string) int {
	through := func(end string) int {
		if at := strings.Index(text[2:], end); at >= 0 {
			return 2 + at + len(end)
		}
		return len(text)
	}
	n := 1
	switch first := text[0]; {
	case strings.HasPrefix(text, "//"):
		return through("\n")
	case strings.HasPrefix(text, "/*"):
		return through("*/")
	case first == '"' || first == '\'':
		for ; n < len(text) && text[n] != first && text[n] != '\n'; n++ {
			if text[n] == '\\' {
				n++
			}
		}
		return min(n+1, len(text))
	case isNameByte(first):
		for n < len(text) && (isNameByte(text[n]) || isInnerSign(text, n)) {
			n++
		}
	}
	return n
}

func isNameByte(b byte) bool {
	return b == '_' || b == '.' || isDigit(b) || 'a' <= b|0x20 && b|0x20 <= 'z'
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// isInnerSign reports whether byte n of the first token of a text is the sign of an exponent, or a hyphen in a name.
func isInnerSign(text string, n int) bool {
	if isNumberToken(text) {
		return (text[n] == '+' || text[n] == '-') && text[n-1]|0x20 == 'e'
	}
	return text[n] == '-' && n+1 < len(text) && isNameByte(text[n+1])
}

func isNumberToken(token string) bool {
	token = strings.TrimPrefix(token, ".")
	return token != "" && isDigit(token[0])
}

func isNameToken(token string) bool { return isNameByte(token[0]) && !isNumberToken(token) }

// replaceTokens returns a text with each token replaced by the result of a function, which also gets the token before.
func replaceTokens(text string, replace func(previous, token string) string) string {
	var b strings.Builder
	previous, copied := "", 0
	for at, token := range ProtobufTokens(text) {
		if next := replace(previous, token); next != token {
			b.WriteString(text[copied:at])
			b.WriteString(next)
			copied = at + len(token)
		}
		previous = token
	}
	if copied == 0 {
		return text
	}
	return b.String() + text[copied:]
}
