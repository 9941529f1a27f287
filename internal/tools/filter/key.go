package filter

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

// wantedKey is the key of a search. A string is the same with and without quotes, and an object or a list in each
// spelling of its JSON.
type wantedKey struct {
	typed  []byte
	text   []byte // without quotes
	json   any    // an object or a list, or nil
	glance glance // for json; may be nil

	exists  bool
	similar []byte // the first other key that may have been meant
}

func newWantedKey(typed []byte) *wantedKey {
	k := &wantedKey{typed: typed, text: typed}
	if text, ok := scalarText(typed); ok {
		k.text = []byte(text)
	} else if text, err := strconv.Unquote(string(typed)); err == nil && typed[0] == '"' {
		k.text = []byte(text) // as the console shows bytes
	}
	switch value := decodeAll(typed).(type) {
	case []any:
		k.json = value
	case map[string]any:
		k.json = value
		for _, name := range slices.Sorted(maps.Keys(value)) {
			if name != typeMember {
				k.glance = both(k.glance, glanceAtField(name, "==", value[name]))
			}
		}
	}
	return k
}

// is reports whether a key is the wanted one.
func (k *wantedKey) is(key []byte) bool {
	switch {
	case key == nil:
		return false
	case bytes.Equal(key, k.typed) || bytes.Equal(key, k.text):
		return true
	case k.json != nil && isComposite(key):
		return (k.glance == nil || k.glance(key)) && equal(decodeAll(key), k.json) == yes
	}
	text, ok := scalarText(key)
	return ok && (text == string(k.text) || text == string(k.typed) || isSameMoment(text, string(k.text)))
}

// check is like is, and takes note of the key.
func (k *wantedKey) check(key []byte) bool {
	if k.is(key) {
		k.exists = true
		return true
	}
	if !k.exists && k.similar == nil && len(key) > 0 && len(key) <= longestName && k.isSimilar(key) {
		k.similar = bytes.Clone(key)
	}
	return false
}

func (k *wantedKey) isSimilar(key []byte) bool {
	if k.json != nil {
		return true // any key shows the form
	}
	text := bytes.TrimSpace(k.text)
	return len(text) > 0 && (bytes.Contains(key, text) || len(key) == len(text) && bytes.EqualFold(key, text))
}

func (k *wantedKey) doubts() []string {
	if k.exists || k.similar == nil {
		return nil
	}
	other := "A similar one is"
	if k.json != nil {
		other = "Another one is"
	}
	return []string{fmt.Sprintf("No checked record has exactly the key %s. %s %s.", keyInDoubt(k.typed), other,
		keyInDoubt(k.similar))}
}

func keyInDoubt(key []byte) string {
	isPrintable := utf8.Valid(key) && !bytes.ContainsFunc(key, func(r rune) bool { return !strconv.IsPrint(r) })
	if isPrintable && isComposite(key) {
		return string(key)
	}
	return strconv.Quote(string(KeyText(key)))
}
