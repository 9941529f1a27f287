package kafkatool

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

// includeList compiles a list of expressions for whole names of topics, separated by commas, bars or lines (Kafka:
// TopicFilter.IncludeList).
func includeList(list string) (*regexp.Regexp, error) {
	text := strings.Trim(strings.ReplaceAll(strings.TrimSpace(list), " ", ""), `"'`)
	// No topic has a comma in its name, but a count such as {1,3} needs it.
	text = listComma().ReplaceAllStringFunc(text, func(match string) string {
		if match[0] != '{' {
			return "|"
		}
		return match
	})
	if _, err := regexp.Compile(text); err != nil {
		if lookaround().MatchString(text) {
			err = says(`klamm's expressions cannot look ahead or behind. Name the wanted topics instead, such as [^_].* for (?!_).*`)
		}
		return nil, &failure{class: "java.lang.RuntimeException", message: text + " is an invalid regex.", cause: err}
	}
	return regexp.Compile(`^(?:` + text + `)$`)
}

var (
	listComma  = lazy.Regexp(`\{\d+,\d*\}|,?[\r\n]+|,`)
	lookaround = lazy.Regexp(`\(\?<?[=!]`)
)

// split is Java's String.split for a plain separator, which omits empty parts at the end.
func split(text, separator string) []string { return withoutEmptyEnd(strings.Split(text, separator)) }

func withoutEmptyEnd(parts []string) []string {
	for len(parts) > 1 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}
	return parts
}

// distinct returns the first occurrence of each element, in order.
func distinct[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool {
		again := seen[x]
		seen[x] = true
		return again
	})
}

// duplicates returns the elements that occur more than once.
func duplicates[T comparable](list []T) (twice []T) {
	count := map[T]int{}
	for _, x := range list {
		if count[x]++; count[x] == 2 {
			twice = append(twice, x)
		}
	}
	return twice
}

func join(ids []int32, separator string) string {
	parts := make([]string, len(ids))
	for i, id := range ids {
		parts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(parts, separator)
}

// numbers parses a list of ids.
func numbers(list string) ([]int32, error) {
	items := textfile.List(list)
	if list == "" || textfile.CheckList(list) != nil {
		items = split(list, ",") // for the message of Kafka's tool
	}
	return parseIDs(items)
}

func parseIDs(items []string) (ids []int32, _ error) {
	for _, text := range items {
		id, err := textfile.Int(text, 32)
		if err != nil {
			return nil, &failure{class: "java.lang.NumberFormatException", message: fmt.Sprintf("For input string: %q", text)}
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}
