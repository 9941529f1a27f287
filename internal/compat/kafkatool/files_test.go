package kafkatool

import (
	"encoding/binary"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"klamm/internal/base/textfile"
)

func fileWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// savedForms returns files with a text as editors and shells save it.
func savedForms(t *testing.T, text string) (paths []string) {
	windows := textfile.BOM + strings.ReplaceAll(text, "\n", "\r\n")
	var wide []byte
	for _, unit := range utf16.Encode([]rune(windows)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for _, form := range []string{text, windows, string(wide), strings.TrimSpace(text), "\n" + strings.ReplaceAll(text, "\n", " \n")} {
		paths = append(paths, fileWith(t, form))
	}
	return paths
}

func TestExportedOffsetsAreReadBack(t *testing.T) {
	var rows []groupOffset
	for i, group := range []string{"g", `a "b", ü`, " padded ", "#1", "two\nlines", "group"} {
		rows = append(rows, groupOffset{group, "a-topic-with-a-long-name.v2", int32(i), math.MaxInt64})
	}
	if got, err := readOffsetFile(fileWith(t, formatOffsetFile(rows, true)), nil); err != nil || !slices.Equal(got, rows) {
		t.Errorf("%v, %v", got, err)
	}
	// Kafka's tool writes its remarks into the file, and people add a header.
	const before = "Warn: Partition 0 from topic t is empty. Falling back to latest known offset.\n\nTopic,Partition,Offset\n"
	for _, path := range savedForms(t, before+formatOffsetFile(rows[:1], false)) {
		if got, err := readOffsetFile(path, []string{"g"}); err != nil || !slices.Equal(got, rows[:1]) {
			t.Errorf("%v, %v", got, err)
		}
	}
}

func TestAnotherGroupMayHaveATopicThatIsNamedByANumber(t *testing.T) {
	if rows, err := readOffsetFile(fileWith(t, "other,2027,0,1\ng,t,0,1"), []string{"g"}); err != nil || len(rows) != 2 {
		t.Errorf("%v, %v", rows, err)
	}
}

func TestAFaultyOffsetFileNamesTheLineAndTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"\n":               ": it has no offsets",
		"t,0,1\n\nt,1,\n":  ", line 3: the offset: a number is missing",
		"t,first,1":        `, line 1: the partition: "first" is not a whole number`,
		"t;0;1":            ", line 1: the line must be topic,partition,offset",
		"t,0,1,5":          ", line 1: the line has a field too many",
		"t,0,1\nt,1,1,5":   ", line 2: the line has a field too many",
		",0,1":             ", line 1: the topic is missing",
		"t,0,1\n\"t,1,1\n": ", line 2: a quote is misplaced or not closed",
	} {
		path := fileWith(t, text)
		if _, err := readOffsetFile(path, []string{"g"}); err == nil || !strings.HasPrefix(err.Error(), path+want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	const want = `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1]}]}`
	for _, path := range savedForms(t, want+"\n") {
		if p, err := readPlan(path, "replicas"); err != nil || p.String() != want {
			t.Errorf("plan: %v, %v", p, err)
		}
	}
	for _, path := range savedForms(t, `{"topics":[{"topic":"t"}]}`+"\n") {
		if names, err := readTopicsFile(path); err != nil || !slices.Equal(names, []string{"t"}) {
			t.Errorf("topics: %v, %v", names, err)
		}
	}
	for _, path := range savedForms(t, "retention.ms=1\n") {
		c := &call{arguments: &arguments{values: map[string][]string{"add-config-file": {path}}}}
		if add, _, err := c.changes(); err != nil || strings.TrimSpace(add["retention.ms"]) != "1" {
			t.Errorf("settings: %q, %v", add, err)
		}
	}
}

func TestSquareBracketsInsideAValueStay(t *testing.T) {
	c := &call{arguments: &arguments{values: map[string][]string{"add-config": {"a=[password=x[y]], b = [A://[::1]:1,B://[::1]:2],c=d[0],"}}}}
	want := map[string]string{"a": "password=x[y]", "b": "A://[::1]:1,B://[::1]:2", "c": "d[0]"}
	if add, _, err := c.changes(); err != nil || !maps.Equal(add, want) {
		t.Errorf("%q, %v", add, err)
	}
}
