package kafkatool

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"klamm/internal/protocol/record"
	"klamm/internal/protocol/record/recordtest"
	"klamm/internal/testkit/fuzz"
)

var recordDumpsWith = flag.String("record-dumps-with", "", "directory with the jars of Kafka 3.9.1, to record its kafka-dump-log.sh")

const segmentName = "00000000000000000100"

// segmentFiles has the content of files by their extension.
type segmentFiles map[string][]byte

// batchAt returns a batch of two records, whose timestamps are ten times their offsets.
func batchAt(offset int64) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(10*offset, []byte("k"), []byte("v"))
	b.Append(10*offset+10, nil, nil, record.Header{Key: "h"})
	raw, _ := b.Build() // fails only without records
	binary.BigEndian.PutUint64(raw, uint64(offset))
	return raw
}

// words encodes the numbers of an index. A timestamp takes two of them.
func words(numbers ...int) (b []byte) {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

// dumpCases returns the files of each case. The first word of its name is the extension of the file to dump.
func dumpCases() map[string]segmentFiles {
	log, size := slices.Concat(batchAt(100), batchAt(102), batchAt(104)), len(batchAt(100))
	compacted := recordtest.Batch(record.None, 1, []byte{12, 0, 0, 10, 1, 1, 0}) // one record with the offset delta 5
	copy(compacted[53:], words(7))                                               // the base sequence
	copy(compacted, words(0, 100))
	old := slices.Concat(words(0, 101, 22, 0), []byte{1, 0}, words(0, 1010, -1, -1))
	cases := map[string]segmentFiles{
		"index without a log":  {"index": words(3, size)},
		"index of magic 1":     {"log": old, "index": words(1, 0)},
		"timeindex of magic 1": {"log": old, "index": {}, "timeindex": words(0, 1010, 1)},
	}
	for name, content := range map[string][]byte{
		"index intact":                        words(3, size, 5, 2*size),
		"index with room":                     words(3, size, 0, 0, 0, 0),
		"index with only room":                words(0, 0, 0, 0),
		"index empty":                         {},
		"index cut":                           words(3, size, 5),
		"index with wrong offsets":            words(2, size, 9, 2*size),
		"index descending":                    words(5, 2*size, 3, size),
		"index below the base":                words(3, size, -1, 2*size),
		"index beyond the log":                words(3, size, 5, 9*size),
		"index within a batch":                words(3, size+1),
		"timeindex intact":                    words(0, 1030, 3, 0, 1050, 5),
		"timeindex with room":                 words(0, 1030, 3, 0, 0, 0),
		"timeindex with only room":            words(0, 0, 0, 0, 0, 0),
		"timeindex empty":                     {},
		"timeindex cut":                       words(0, 1030, 3, 0),
		"timeindex with wrong times":          words(0, 1031, 3, 0, 1051, 5),
		"timeindex descending":                words(0, 1050, 5, 0, 1030, 3),
		"timeindex below the base":            words(0, 1030, -1),
		"timeindex beyond and within a batch": words(0, 1020, 2, 0, 1090, 9),
		"log intact":                          log[:2*size],
		"log cut":                             log[:2*size-1],
		"log with gaps":                       slices.Concat(batchAt(100), batchAt(104), batchAt(109)),
		"log with zeros":                      slices.Concat(batchAt(100), make([]byte, 100), batchAt(102)),
		"log compacted":                       compacted,
	} {
		cases[name] = segmentFiles{"log": log, "index": {}}
		cases[name][strings.Fields(name)[0]] = content
	}
	return cases
}

// write returns the path of the files without an extension.
func (s segmentFiles) write(t testing.TB, dir string) string {
	for extension, content := range s {
		if err := os.WriteFile(filepath.Join(dir, segmentName+"."+extension), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, segmentName)
}

// dumped returns the exit code and the output of the tool. It leaves out the reason for a failure, which is a stack
// trace in Kafka.
func dumped(t *testing.T, args ...string) string {
	var out, errs bytes.Buffer
	code := 0
	if *recordDumpsWith == "" {
		code = Main(t.Context(), "kafka-dump-log.sh", args, nil, &out, &errs)
	} else {
		cmd := exec.Command("java", append([]string{"-XX:TieredStopAtLevel=1", "-cp", *recordDumpsWith + "/*", "kafka.tools.DumpLogSegments"}, args...)...)
		cmd.Stdout, cmd.Stderr = &out, &errs
		_ = cmd.Run() // the exit code is part of the result
		code = cmd.ProcessState.ExitCode()
	}
	for line := range strings.Lines(errs.String()) {
		if code == 0 && !strings.HasPrefix(line, "log4j:") && !strings.HasPrefix(line, "SLF4J") {
			out.WriteString("stderr: " + line)
		}
	}
	return fmt.Sprintf("%sexit code %d\n", &out, code)
}

func TestDumpsOfDamagedFilesAreThoseOfKafka(t *testing.T) {
	const recording = "testdata/dump-log-3.9.1.txt"
	var got strings.Builder
	cases := dumpCases()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		extension, options := strings.Fields(name)[0], []string{"", "--index-sanity-check"}
		switch {
		case name == "log intact":
			options = []string{"--print-data-log", "--print-data-log --skip-record-metadata", "--max-bytes 100"}
		case extension == "log":
			options = []string{"--deep-iteration"}
		case strings.Contains(name, "wrong"):
			options = append(options, "--verify-index-only")
		}
		for _, option := range options {
			path := cases[name].write(t, t.TempDir())
			text := dumped(t, append(strings.Fields(option), "--files", path+"."+extension)...)
			fmt.Fprintf(&got, "# %s\n%s", strings.TrimSpace(name+" "+option), strings.ReplaceAll(text, path, "FILE"))
		}
	}
	if *recordDumpsWith != "" {
		if err := os.WriteFile(recording, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(recording)
	if diff := cmp.Diff(strings.Split(string(want), "\n"), strings.Split(got.String(), "\n")); err != nil || diff != "" {
		t.Errorf("-Kafka +klamm: %v\n%s", err, diff)
	}
}

// FuzzDumpLog dumps a segment, and an index as an offset index and as a time index.
func FuzzDumpLog(f *testing.F) {
	const codecBuffers = 32 << 20
	cases := dumpCases()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		f.Add(cases[name]["log"], slices.Concat(cases[name]["index"], cases[name]["timeindex"]), false)
	}
	f.Add(record.EndTxnMarker{ProducerID: 1, Type: record.Abort}.Batch(), words(0, 0, 0), true)
	for _, form := range recordtest.Forms() {
		f.Add(recordtest.Batch(form.Codec, recordtest.Count, form.Payload), []byte{}, false)
	}
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, log, index []byte, onlyEnds bool) {
		fuzz.LimitAllocations(t, codecBuffers, len(log)+len(index))
		path := segmentFiles{"log": log, "index": index, "timeindex": index}.write(t, dir)
		option := "--print-data-log"
		if onlyEnds {
			option = "--index-sanity-check"
		}
		for _, extension := range []string{".log", ".index", ".timeindex"} {
			Main(t.Context(), "kafka-dump-log.sh", []string{option, "--files", path + extension}, nil, io.Discard, io.Discard)
		}
	})
}
