package kafkatool

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf16"

	"klamm/internal/base/lazy"
	"klamm/internal/base/textfile"
)

// The CSV file of --export and --from-file has lines of topic,partition,offset, or of group,topic,partition,offset.

// formatOffsetFile returns the text of an export.
func formatOffsetFile(rows []groupOffset, withGroup bool) string {
	var b strings.Builder
	for _, r := range rows {
		if withGroup {
			b.WriteString(csvCell(r.group) + ",")
		}
		fmt.Fprintf(&b, "%s,%d,%d\n", csvCell(r.topic), r.partition, r.offset)
	}
	return b.String()
}

// csvCell quotes a text where Kafka's library does, which is more often than necessary.
func csvCell(text string) string {
	const longest = 24
	if len(utf16.Encode([]rune(text))) <= longest && !strings.ContainsFunc(text, func(r rune) bool { return r <= ',' }) {
		return text
	}
	return `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
}

// readOffsetFile reads a file for some groups. Lines without a group need exactly one.
func readOffsetFile(path string, groups []string) (rows []groupOffset, _ error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	in := csv.NewReader(strings.NewReader(aroundCells().ReplaceAllString(text, "")))
	in.FieldsPerRecord, in.TrimLeadingSpace = -1, true
	// With a field too many, topic,partition,offset looks like the line of another group for a topic named by a number.
	var doubtful error
	hasOwn, hasShort := false, false
	for {
		cells, err := in.Read()
		if err == io.EOF {
			break
		}
		if e, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, textfile.Errorf(path, e.StartLine, `a quote is misplaced or not closed; write a name with quotes in it like "a ""b"""`)
		}
		if len(rows) == 0 && offsetHeader().MatchString(strings.Join(cells, ",")) {
			continue
		}
		row, err := parseOffsetLine(cells, groups)
		line, _ := in.FieldPos(0)
		if err != nil {
			return nil, &textfile.Error{Name: path, Line: line, Err: err}
		}
		isOwn := slices.Contains(groups, row.group)
		if _, notNumber := textfile.Int(row.topic, 32); !isOwn && notNumber == nil && doubtful == nil {
			doubtful = textfile.Errorf(path, line, "the line has a field too many for topic,partition,offset, "+
				"and %q is none of the groups to reset", row.group)
		}
		rows, hasOwn, hasShort = append(rows, row), hasOwn || isOwn, hasShort || len(cells) == 3
	}
	if doubtful != nil && (hasShort || !hasOwn) {
		return nil, doubtful
	}
	if len(rows) == 0 {
		return nil, textfile.Errorf(path, 0, "it has no offsets; --reset-offsets --to-current --export writes such a file")
	}
	return rows, nil
}

var (
	// aroundCells matches white space at the ends of lines, and the remarks that Kafka's tool writes into an export.
	aroundCells  = lazy.Regexp(`(?m)[ \t]+$|^Warn: Partition \d+ from topic \S+ is empty\. .*|^Error: Assignments can only be reset .*`)
	offsetHeader = lazy.Regexp(`(?i)^(group *,)?topic *,partition *,(new-)?offset$`)
)

func parseOffsetLine(cells, groups []string) (row groupOffset, _ error) {
	switch {
	case len(cells) == 4:
		row.group, cells = cells[0], cells[1:]
	case len(cells) != 3:
		return row, errors.New("the line must be topic,partition,offset or group,topic,partition,offset, separated by commas")
	case len(groups) != 1:
		return row, errors.New("the line names no group, so the command needs exactly one --group")
	default:
		row.group = groups[0]
	}
	if row.topic = strings.TrimSpace(cells[0]); row.topic == "" {
		return row, errors.New("the topic is missing")
	}
	partition, err := textfile.Int(cells[1], 32)
	if err != nil {
		return row, fmt.Errorf("the partition: %w", err)
	}
	if row.offset, err = textfile.Int(cells[2], 64); err != nil {
		return row, fmt.Errorf("the offset: %w", err)
	}
	if row.partition = int32(partition); row.offset < 0 {
		return row, says("Invalid negative offset %d", row.offset)
	}
	return row, nil
}
