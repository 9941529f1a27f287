package kafkatool

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/tools/clientprops"
)

// properties are the settings of a client, a line reader or a formatter.
type properties map[string]string

// readProperties returns the properties of a file, overridden by words of the form NAME=VALUE. The path may be "".
func readProperties(path string, words []string) (properties, error) {
	props, err := clientprops.Read(path)
	return properties(props).with(words), err
}

// with returns a copy in which words of the form NAME=VALUE have set their keys.
func (p properties) with(words []string) properties {
	merged := properties{}
	maps.Copy(merged, p)
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		merged[key] = value
	}
	return merged
}

// readClientProperties reads the settings of a tool's client. Options have priority over properties on the command
// line, and those over the file. No tool reads these sources by itself, because it could miss a setting such as
// security.protocol.
func (c *call) readClientProperties(table []option) (err error) {
	words := slices.Concat(c.all("producer-property"), c.all("consumer-property"), c.all("command-property"), c.all("producer-props"))
	if c.has("producer-props") { // takes several words
		words = append(words, c.words...)
	}
	for _, o := range table {
		if o.client && c.has(o.name) {
			c.clientFile = c.value(o.name)
		}
		if o.property != "" && c.has(o.name) {
			words = append(words, o.property+"="+c.value(o.name))
		}
	}
	if c.fileProps, err = clientprops.Read(c.clientFile); err != nil {
		return err
	}
	if isRegular(c.clientFile) { // a pipe cannot be read again
		for _, warning := range clientprops.Warnings(c.clientFile) {
			c.errorf("Warning: %s\n", warning)
		}
	}
	c.props = c.fileProps.with(words)
	return nil
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// text returns the value of a key, which may be empty, or def if the key is not set.
func (p properties) text(key, def string) string {
	if value, set := p[key]; set {
		return value
	}
	return def
}

// trimmed is like text, without the spaces that Kafka's clients ignore.
func (p properties) trimmed(key, def string) string { return strings.TrimSpace(p.text(key, def)) }

// enabled reports whether a key of a reader or formatter is true. As in Kafka, every other value means false.
func (p properties) enabled(key string, def bool) bool {
	return strings.EqualFold(p.trimmed(key, strconv.FormatBool(def)), "true")
}

// number returns the value of a key, which must not be negative.
func (p properties) number(key string, def int) (int, error) {
	text := p.trimmed(key, strconv.Itoa(def))
	n, err := strconv.ParseInt(text, 10, 32)
	// Kafka has 64 bits for some keys, and people use the largest value for "no limit". ParseInt then returns the
	// largest value with 32 bits.
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, says("Invalid value %s for configuration %s: Not a number of type INT", text, key)
	}
	if n < 0 {
		return 0, says("Invalid value %s for configuration %s: Value must be at least 0", text, key)
	}
	return int(n), nil
}

// duration returns the value of a key in milliseconds as a duration.
func (p properties) duration(key string, def time.Duration) (time.Duration, error) {
	ms, err := p.number(key, int(def.Milliseconds()))
	return time.Duration(ms) * time.Millisecond, err
}

// choose returns the choice that the value of a key names.
func choose[T any](p properties, key, def string, choices map[string]T) (T, error) {
	name := p.trimmed(key, def)
	chosen, known := choices[strings.ToLower(name)]
	if !known {
		names := strings.Join(slices.Sorted(maps.Keys(choices)), ", ")
		return chosen, says("Invalid value %s for configuration %s: String must be one of: %s", name, key, names)
	}
	return chosen, nil
}

// booleans are the choices of a client's key that is true or false.
var booleans = map[string]bool{"true": true, "false": false}
