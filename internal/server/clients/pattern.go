package clients

import "strings"

// clientIDMax limits the bytes of a client id. Clients may send 32 KiB.
const clientIDMax = 100

// patternOf returns a client id with * for the parts that differ between the instances of an application: numbers,
// UUIDs, and the suffixes of Kubernetes' pods.
func patternOf(clientID string) string {
	var out []byte
	varies := false // the last word has ended with a *
	for rest := clip(clientID, clientIDMax); rest != ""; {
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
