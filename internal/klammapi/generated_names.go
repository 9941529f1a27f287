package klammapi

import (
	"strings"

	"klamm/internal/base/lazy"
)

// This file tells the parts of a name that a person has chosen from those that a program has generated.

// ClientPattern returns a client id with * for the parts that differ between the instances of an application: numbers,
// UUIDs, and the suffixes of Kubernetes' pods.
func ClientPattern(clientID string) string {
	var out []byte
	varies := false // the last word has ended with a *
	for rest := clientID; rest != ""; {
		n := strings.IndexFunc(rest, isAlphanumeric)
		if n < 0 {
			return string(out) + rest
		}
		separator := rest[:n]
		rest = rest[n:]
		if n = strings.IndexFunc(rest, func(r rune) bool { return !isAlphanumeric(r) }); n < 0 {
			n = len(rest)
		}
		fixed := fixedPart(rest[:n], varies)
		if !varies || fixed != "" || len(separator) > 1 { // otherwise the last * stands for this word, too
			out = append(append(out, separator...), fixed...)
			if len(fixed) < n {
				out = append(out, '*')
			}
		}
		varies, rest = len(fixed) < n, rest[n:]
	}
	return string(out)
}

var (
	wordOfName = lazy.Regexp(`[a-zA-Z0-9]+`)
	uuid       = lazy.Regexp(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

var repartitionTopic = lazy.Regexp(`-repartition$|(?i:-subscription-(registration|response)(-\d+)?)-topic$`)

// IsRepartitionTopic reports whether Kafka Streams gives such names to its repartition topics, which include those of
// foreign-key joins.
func IsRepartitionTopic(topic string) bool { return repartitionTopic().MatchString(topic) }

// FixedPrefix returns the part of a name before its first word that looks generated, and whether there is one. It never
// cuts a word: totals, unlike totals2-, would also be a prefix of the names of other applications.
func FixedPrefix(name string) (prefix string, isGenerated bool) {
	if at := uuid().FindStringIndex(name); at != nil { // a number before it, as in totals-2-, belongs to the application
		return name[:at[0]], true
	}
	for _, at := range wordOfName().FindAllStringIndex(name, -1) {
		if fixedPart(name[at[0]:at[1]], false) == "" {
			return name[:at[0]], true
		}
	}
	return name, false
}

const (
	digits    = "0123456789"
	hexDigits = digits + "abcdefABCDEF"
	// podLetters are the characters of the names that Kubernetes generates, which have no vowels.
	podLetters = "bcdfghjklmnpqrstvwxz2456789"
)

// fixedPart returns the beginning of a word that all instances share. follows is set after a part that varies.
func fixedPart(word string, follows bool) string {
	consistsOf := func(letters string) bool { return strings.Trim(word, letters) == "" }
	isRandom := follows || strings.ContainsAny(word, digits)
	name := strings.TrimRight(word, digits)
	switch {
	case consistsOf(hexDigits) && isRandom && (len(word) >= 8 || follows && len(word) >= 4):
		return ""
	case consistsOf(podLetters) && (isRandom && len(word) >= 5 || len(word) >= 8):
		return ""
	case name == "" || len(name) >= 3: // worker12, but not s3 or v2
		return name
	}
	return word
}

func isAlphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}
