// Package javaregexp gives regular expressions and replacements in settings the meaning that they have in Java. It
// refuses the parts that Go's regular expressions do not have.
package javaregexp

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Pattern is a compiled regular expression.
type Pattern struct {
	whole, first *regexp.Regexp
	later        *regexp.Regexp // one character as context, then the pattern as group 1
}

// Compile parses a regular expression.
func Compile(text string) (*Pattern, error) {
	expr, err := translate(text)
	p := &Pattern{}
	if err == nil {
		p.first, err = regexp.Compile(expr)
	}
	if err == nil {
		p.whole, err = regexp.Compile(`^(?:` + expr + `)$`)
	}
	if err == nil {
		p.later, err = regexp.Compile(`(?s:.)(` + expr + `)`)
	}
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		err = fmt.Errorf("%s in %s", e.Code, e.Expr)
		if e.Code == syntax.ErrInvalidPerlOp || e.Code == syntax.ErrInvalidRepeatOp || e.Code == syntax.ErrInvalidEscape || e.Code == syntax.ErrInvalidNamedCapture {
			err = fmt.Errorf("cannot use %s: klamm has no lookahead, lookbehind, back references or possessive quantifiers", e.Expr)
		}
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// translate rewrites the classes that Go spells in another way, and refuses those that it would misread.
func translate(text string) (string, error) {
	var out strings.Builder
	inClass := false
	for text != "" {
		part := text[:1]
		switch {
		case strings.HasPrefix(text, `\Q`):
			quoted, rest, _ := strings.Cut(text[2:], `\E`)
			out.WriteString(regexp.QuoteMeta(quoted))
			text = rest
			continue
		case strings.HasPrefix(text, `\p{`):
			name, rest, _ := strings.Cut(text[3:], "}")
			if strings.Contains(" Alnum Alpha ASCII Blank Cntrl Digit Graph Lower Print Punct Space Upper XDigit ", " "+name+" ") {
				class := "[:" + strings.ToLower(name) + ":]"
				if !inClass {
					class = "[" + class + "]"
				}
				out.WriteString(class)
				text = rest
				continue
			}
			part = text[:2]
		case part == `\`:
			part = text[:min(2, len(text))]
		case inClass && (part == "[" || strings.HasPrefix(text, "&&")):
			return "", errors.New("klamm has no classes inside classes: write the characters in one pair of brackets")
		case part == "[" || part == "]":
			inClass = part == "["
		}
		out.WriteString(part)
		text = text[len(part):]
	}
	return out.String(), nil
}

// Matches reports whether the whole text matches.
func (p *Pattern) Matches(text string) bool { return p.whole.MatchString(text) }

// Replace replaces the first match, or all. In the replacement, $1 and ${name} are groups, and a backslash makes the
// next character literal. A number that is no group stays as it is.
func (p *Pattern) Replace(text, replacement string, all bool) string {
	var out strings.Builder
	done := 0
	for at := p.first.FindStringSubmatchIndex(text); at != nil; {
		out.WriteString(text[done:at[0]])
		p.expand(&out, replacement, text, at)
		done = at[1]
		from := done
		if at[0] == at[1] {
			_, size := utf8.DecodeRuneInString(text[from:])
			from += max(size, 1)
		}
		if !all || from > len(text) {
			break
		}
		at = p.find(text, from)
	}
	return out.String() + text[done:]
}

// find returns the first match from an offset above 0. Unlike Go, Java finds an empty match right after another match.
func (p *Pattern) find(text string, from int) []int {
	_, size := utf8.DecodeLastRuneInString(text[:from])
	at := p.later.FindStringSubmatchIndex(text[from-size:])
	if at == nil {
		return nil
	}
	for i := range at {
		if at[i] >= 0 {
			at[i] += from - size
		}
	}
	return at[2:]
}

func (p *Pattern) expand(out *strings.Builder, replacement, text string, at []int) {
	for replacement != "" {
		group, n := p.reference(replacement)
		switch {
		case n > 0 && at[2*group] >= 0:
			out.WriteString(text[at[2*group]:at[2*group+1]])
		case n > 0:
		case replacement[0] == '\\' && len(replacement) > 1:
			out.WriteByte(replacement[1])
			n = 2
		default:
			out.WriteByte(replacement[0])
			n = 1
		}
		replacement = replacement[n:]
	}
}

// reference returns the group that text begins with, and the length of the reference, which is 0 if there is none.
// Digits belong to it as long as there is such a group.
func (p *Pattern) reference(text string) (group, length int) {
	if rest, ok := strings.CutPrefix(text, "${"); ok {
		if name, _, ok := strings.Cut(rest, "}"); ok && p.first.SubexpIndex(name) > 0 {
			return p.first.SubexpIndex(name), len(name) + 3
		}
	}
	for end := 2; text[0] == '$' && end <= len(text); end++ {
		n, err := strconv.ParseUint(text[1:end], 10, 16)
		if err != nil || int(n) > p.first.NumSubexp() {
			break
		}
		group, length = int(n), end
	}
	return group, length
}
