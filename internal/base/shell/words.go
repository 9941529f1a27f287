package shell

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"klamm/internal/base/lazy"
)

// plainWord matches the words that no shell changes. zsh expands one that begins with "=".
var plainWord = lazy.Regexp(`^[\w.,:/+@%-][\w.,:/+@%=-]*$`)

// Word quotes a text for a shell, if it needs that. The result has only printable characters.
func Word(s string) string {
	if plainWord().MatchString(s) {
		return s
	}
	return quote(s)
}

// outsideQuotes also takes backslashes out of the quotes, because fish reads them as escapes there.
var outsideQuotes = strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`)

func quote(s string) string {
	if !strings.ContainsFunc(s, func(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }) {
		return "'" + outsideQuotes.Replace(s) + "'"
	}
	// This form of bash and zsh has no quote inside, so a shell that lacks it still runs nothing of the text.
	word := []byte("$'")
	for _, b := range []byte(s) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			word = fmt.Appendf(word, `\%03o`, b)
		} else {
			word = append(word, b)
		}
	}
	return string(word) + "'"
}

// Words splits a line as a shell does, for quotes, backslashes outside of them, and the escapes that Word writes.
func Words(line string) (words []string) {
	var word []byte
	var closing byte // the quote that ends the present part; 0 outside of quotes
	var isBegun, hasEscapes bool
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case closing != 0 && c == closing:
			closing, hasEscapes = 0, false
		case hasEscapes && c == '\\':
			if b, _, rest, err := strconv.UnquoteChar(line[i:], closing); err == nil {
				c, i = byte(b), len(line)-len(rest)-1
			}
			word = append(word, c)
		case closing != 0:
			word = append(word, c)
		case c == ' ':
			if isBegun {
				words = append(words, string(word))
			}
			word, isBegun = word[:0], false
			continue
		case strings.HasPrefix(line[i:], "$'"):
			hasEscapes = true
		case c == '\'' || c == '"':
			closing = c
		case c == '\\' && i+1 < len(line):
			i++
			word = append(word, line[i])
		default:
			word = append(word, c)
		}
		isBegun = true
	}
	if isBegun {
		words = append(words, string(word))
	}
	return words
}

// quotedWord matches a result of quote after a blank. An apostrophe in a sentence follows a letter.
var quotedWord = lazy.Regexp(` \$?'[^'\n]*'(\\.'[^'\n]*')*`)

// MaskQuoted returns a text of the same length without blanks in its quoted words. Code that looks for a command in a
// sentence searches that, so that it takes no part of a name for one.
func MaskQuoted(text string) string {
	return quotedWord().ReplaceAllStringFunc(text, func(word string) string {
		return " " + strings.ReplaceAll(word[1:], " ", "_")
	})
}
