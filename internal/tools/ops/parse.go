package ops

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/textfile"
	"klamm/internal/klammapi"
)

// This file reads names and values as people type them. The command line and the console's forms share it, so that a
// text means the same in both.

func badInput(next, format string, args ...any) error {
	return &Error{Kind: Usage, Text: fmt.Sprintf(format, args...), Next: next}
}

// ParseList reads a list with commas. what names its items.
func ParseList(what, text string) ([]string, error) {
	if text == "" {
		return nil, badInput("", "the list of %s is empty", what)
	}
	if err := textfile.CheckList(text); err != nil {
		return nil, badInput("", "the %s %q: %v", what, text, err)
	}
	return textfile.List(text), nil
}

// Principal returns a Kafka principal. A name without a type is a user.
func Principal(who string) string {
	if strings.Contains(who, ":") {
		return who
	}
	return "User:" + who
}

// UserName returns the name of a user, which people also write as its principal.
func UserName(who string) string { return strings.TrimPrefix(who, "User:") }

// ParseRate reads a throttle such as 20MB or "20 MB/s" as bytes a second, and off as 0.
func ParseRate(text string) (int64, error) {
	if text = strings.TrimSpace(text); text == "off" {
		return 0, nil
	}
	rate, err := ParseBytes(strings.TrimSpace(strings.TrimSuffix(text, "/s")))
	if err == nil && rate <= 0 {
		err = badInput("Write a rate such as 20MB, or off.", "a throttle needs a rate above 0")
	}
	return rate, err
}

// ParsePartitionOffsets reads offsets by partition, such as 0:120,1:98.
func ParsePartitionOffsets(text string) (map[int32]int64, error) {
	pairs, err := ParseList("offsets", text)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for _, pair := range pairs {
		left, right, _ := strings.Cut(pair, ":")
		partition, partitionErr := textfile.Int(left, 32)
		offset, offsetErr := textfile.Int(right, 64)
		if _, isTwice := offsets[int32(partition)]; isTwice {
			return nil, badInput("", "the offsets have partition %d twice", partition)
		}
		if partitionErr != nil || offsetErr != nil || partition < 0 || offset < 0 {
			return nil, badInput("For example: 0:120,1:98", "%q is not PARTITION:OFFSET", pair)
		}
		offsets[int32(partition)] = offset
	}
	return offsets, nil
}

// ParseScope reads topics, each of which can have partitions as in orders:0,3, for SeekTo.Partitions. All topics also
// get the partitions in usual.
func ParseScope(texts []string, usual []int32) (map[string][]int32, error) {
	scope := map[string][]int32{}
	for _, text := range texts {
		topics, numbers, hasNumbers := strings.Cut(text, ":")
		partitions := slices.Clone(usual)
		if hasNumbers {
			listed, err := ParseList("partitions", numbers)
			if err != nil {
				return nil, err
			}
			for _, number := range listed {
				p, err := textfile.Int(number, 32)
				if err != nil {
					return nil, badInput("For example: orders:0,3", "the topic %q: %q is not a partition", text, number)
				}
				partitions = append(partitions, int32(p))
			}
		}
		names, err := ParseList("topics", topics)
		if err != nil {
			return nil, err
		}
		for _, topic := range names {
			scope[topic] = append(scope[topic], partitions...)
		}
	}
	return scope, nil
}

// ParsePosition reads the new position of a group. A number with a sign is a shift, and one without is an offset.
// readFile is nil where a text cannot name a file of saved offsets.
func ParsePosition(text string, now time.Time, readFile func(string) ([]byte, error)) (SeekTo, error) {
	text = strings.TrimSpace(strings.TrimPrefix(text, textfile.BOM))
	n, notNumber := strconv.ParseInt(text, 10, 64)
	switch other, isGroup := strings.CutPrefix(text, "group:"); {
	case text == "oldest", text == "earliest":
		return SeekTo{Oldest: true}, nil
	case text == "now", text == "newest", text == "latest":
		return SeekTo{Newest: true}, nil
	case isGroup && other != "":
		return SeekTo{Group: other}, nil
	case notNumber == nil && (text[0] == '+' || text[0] == '-'):
		return SeekTo{By: n}, nil
	case notNumber == nil && n < LeastMillis:
		return SeekTo{Offset: &n}, nil
	case strings.HasPrefix(text, "{"):
		return parseSavedOffsets("the position", []byte(text))
	}
	saved, what := "the text of a file of --save", "a time or an offset"
	if readFile != nil {
		if content, err := readFile(text); err == nil {
			return parseSavedOffsets(text, content)
		}
		saved, what = "a file of --save", "a time, an offset or a file"
	}
	if text == "start" || text == "end" { // rpk's words; a file of such a name comes first
		return SeekTo{Oldest: text == "start", Newest: text == "end"}, nil
	}
	when, err := ParseTime(text, now)
	if err == nil || errors.Is(err, ErrImplausible) {
		return SeekTo{Time: when}, err
	}
	return SeekTo{}, badInput("Write earliest, latest, 14:30, 2h, an offset, +N, -N, group:OTHER or "+saved+".",
		"%q is not %s", text, what)
}

// parseSavedOffsets reads the JSON of klammapi.Offsets. The name is for errors.
func parseSavedOffsets(name string, data []byte) (SeekTo, error) {
	const next = `It looks like {"orders": {"0": 120, "1": 98}}, with the offset of each partition.`
	var offsets klammapi.Offsets
	var given map[string]map[int32]*int64
	text, err := textfile.Decode(name, data)
	if err = cmp.Or(err, textfile.JSON(name, text, &given), textfile.JSON(name, text, &offsets)); err != nil {
		return SeekTo{}, badInput(next, "%v", err)
	}
	if given == nil {
		return SeekTo{}, badInput(next, "%s has no offsets", name)
	}
	for _, topic := range slices.Sorted(maps.Keys(given)) {
		for _, partition := range slices.Sorted(maps.Keys(given[topic])) {
			if given[topic][partition] == nil {
				return SeekTo{}, badInput("Write an offset, or leave the partition out to keep its offset.",
					"%s has null for partition %d of %s", name, partition, topic)
			}
		}
	}
	return SeekTo{Offsets: offsets}, nil
}
