package recordfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"klamm/internal/protocol/record"
)

func readAll(r *Reader) (all []Record, err error) {
	defer r.Close()
	for {
		rec, err := r.Read()
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		all = append(all, *rec)
	}
}

func readText(text string) ([]Record, error) { return readAll(NewReader("f", strings.NewReader(text))) }

func TestRecordsAreReadBackExactly(t *testing.T) {
	awkward := rapid.SampledFrom([]string{"", "null", `{"base64":"AA=="}`, "\uFFFD\\ud800", "\uFEFF}\r{\u2028", "(hidden)"})
	data := rapid.OneOf(rapid.Just[[]byte](nil), rapid.SliceOf(rapid.Byte()),
		rapid.Map(rapid.OneOf(rapid.String(), awkward), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		var file bytes.Buffer
		var want []Record
		w := NewWriter(&file)
		for i := range rapid.IntRange(0, 8).Draw(t, "records") {
			r := Record{Partition: rapid.Int32Min(0).Draw(t, "partition"), Offset: rapid.Int64Min(0).Draw(t, "offset"),
				Timestamp: rapid.Int64().Draw(t, "time"), Key: data.Draw(t, "key"), Value: data.Draw(t, "value"), Line: i + 1}
			for _, key := range rapid.SliceOfN(data, 0, 4).Draw(t, "headers") {
				r.Headers = append(r.Headers, record.Header{Key: string(key), Value: data.Draw(t, "header")})
			}
			if err := w.Write(&r); err != nil {
				t.Fatal(err)
			}
			want = append(want, r)
		}
		if err := w.Finish(); err != nil {
			t.Fatal(err)
		}
		if got, err := readText(file.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s was read as %#v, %v", &file, got, err)
		}
	})
}

const good = `{"partition":0,"timestamp":1,"value":"\ufffd\ud83d\ude00"}`

func TestFilesAreReadAsEditorsSaveThem(t *testing.T) {
	got, err := readText("\uFEFF" + good + "\r\n\r\n \t\n\uFEFF " + good)
	value := []byte("\uFFFD😀")
	want := []Record{{Timestamp: 1, Value: value, Line: 1}, {Timestamp: 1, Value: value, Line: 4}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func downloaded(partition, offset int, rest string) string {
	return fmt.Sprintf(`{"partition":%d,"offset":%d,"time":"2026-12-17T14:30:00Z",%s}`+"\n", partition, offset, rest)
}

func TestAFaultyLineIsNamedWithItsCause(t *testing.T) {
	for _, c := range []struct{ line, cause string }{
		{good[:20], "ends too early"},
		{good + good, "more text follows"},
		{good + "\r" + good, "CR alone"},
		{"[" + good + "]", "one whole record"},
		{"\xff\xfe{\x00", "UTF-16"},
		{`{"partition":0,"value":"` + "\xe4\"}", "not UTF-8"},
		{`{"partition":"a","new":1,"version":2}`, "version 2"},
		{`{"value":""}`, `needs "partition"`},
		{`{"partition":0}`, `no "value"`},
		{`{"partition":4294967296,"value":""}`, `"partition" has`},
		{`{"partition":0,"value":"","headers":{}}`, `"headers" has`},
		{`{"partition":0,"value":"","headers":[{"name":""}]}`, `unknown field "name"`},
		{`{"partition":0,"value":{"base64":"","more":""}}`, "must be text"},
		{`{"partition":0,"value":"","kye":""}`, `unknown field "kye"`},
		{`{"partition":0,"value":{"total":1}}`, "must be text"},
		{`{"partition":0,"value":{"base64":"!"}}`, "illegal base64"},
		{`{"partition":0,"value":"\udc80"}`, "surrogate"},
		{`{"partition":0,"value":"","headers":[{"value":""}]}`, `no "key"`},
		{`{"partition":0,"value":"","time":"today"}`, "not a time"},
		{downloaded(0, 0, `"topic":"t","value":"a"`), "klamm consume"},
		{downloaded(0, 0, `"value":"a"`), "mixes"},
		{downloaded(0, 0, `"value":"{}"`), "earlier release"},
		{downloaded(0, 0, `"value":"{\"card\":\"(hidden)\"}"`), "masked"},
		{downloaded(0, 0, `"value":"a","headers":[{"key":"\ufffd"}]`), "replaced bytes"},
		{downloaded(0, 0, `"value":"a","form":"cut"`), "unknown form"},
	} {
		got, err := readText(good + "\n" + c.line)
		if text := fmt.Sprint(err); len(got) != 1 || !strings.HasPrefix(text, "f, line 2: ") || !strings.Contains(text, c.cause) {
			t.Errorf("%q: %d records and %v, want %q", c.line, len(got), err, c.cause)
		}
	}
}

func TestWriterAndReaderHaveTheSameLimit(t *testing.T) {
	const line = `{"partition":0,"offset":0,"timestamp":0,"key":null,"value":null}`
	for limit, fits := range map[int]bool{len(line): true, len(line) - 1: false} {
		w, r := NewWriter(io.Discard), NewReader("f", strings.NewReader(line[:len(line)-1]+`,"incomplete":false}`+"\r\n"))
		w.maxLine, r.maxLine = limit, limit
		_, readErr := readAll(r)
		if writeErr := w.Write(&Record{}); (writeErr == nil) != fits || (readErr == nil) != fits {
			t.Errorf("limit %d: %v, %v", limit, writeErr, readErr)
		}
	}
}

func TestAnAbortedExportIsRefused(t *testing.T) {
	var file strings.Builder
	if err := NewWriter(&file).Abort(); err != nil {
		t.Fatal(err)
	}
	if _, err := readText(file.String()); !strings.Contains(fmt.Sprint(err), "the export has failed") {
		t.Errorf("got %v", err)
	}
}

func TestADownloadIsReadByPartitionAndOffset(t *testing.T) {
	var file, order string
	for _, at := range [][2]int{{1, 9}, {0, 2}, {1, 5}, {0, 3}, {1, 4}, {0, 7}} {
		file += downloaded(at[0], at[1], `"value":"a"`)
	}
	got, err := readText(file)
	for _, r := range got {
		order += fmt.Sprint(r.Line)
	}
	if err != nil || order != "246531" {
		t.Errorf("lines %s, %v", order, err)
	}
	if got, err := readText(file + file); got != nil || !strings.Contains(fmt.Sprint(err), "line 7: offset 9") {
		t.Errorf("two joined downloads: %v, %v", got, err)
	}
}

func exported(t *testing.T, records int, end func(*Writer) error) string {
	var file strings.Builder
	w := NewWriter(&file)
	for range records {
		if err := w.Write(&Record{Value: []byte("incomplete")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := end(w); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestAnExportThatIsCutAtAnyByteIsRefused(t *testing.T) {
	for records := 1; records <= 3; records++ {
		file := exported(t, records, (*Writer).Finish)
		for n := 1; n <= len(file); n++ {
			_, err := readText(file[:n])
			if isWhole := n >= len(file)-1; (err == nil) != isWhole {
				t.Errorf("%q: %v", file[:n], err)
			}
			_, early := CheckWhole("f", strings.NewReader(file[:n]))
			if n >= strings.IndexByte(file, '\n') && fmt.Sprint(early) != fmt.Sprint(err) {
				t.Errorf("%q: the check says %v, and the reader %v", file[:n], early, err)
			}
		}
	}
}

func TestPartsOfExportsAreReadOnRequest(t *testing.T) {
	whole, failed := exported(t, 3, (*Writer).Finish), exported(t, 1, (*Writer).Abort)
	head := whole[:strings.IndexByte(whole, '\n')+1]
	for file, records := range map[string]int{head: 1, head + whole: 4, whole + head: 4, failed + whole: 4} {
		if _, err := readText(file); !errors.Is(err, ErrIncomplete) {
			t.Errorf("%s: %v", file, err)
		}
		r := NewReader("f", strings.NewReader(file))
		r.Partial = true
		if got, err := readAll(r); err != nil || len(got) != records {
			t.Errorf("%s: %d records, %v", file, len(got), err)
		}
	}
	if got, err := readText(whole + good + "\n" + whole); err != nil || len(got) != 7 {
		t.Errorf("joined files: %d records, %v", len(got), err)
	}
}

func TestEachLineIsARecordWithTheFieldsOfTheFirstRelease(t *testing.T) {
	for text := range strings.Lines(exported(t, 3, (*Writer).Finish)) {
		var l struct {
			Partition, Offset, Timestamp int
			Key, Value                   *string
			Incomplete                   bool
		}
		dec := json.NewDecoder(strings.NewReader(text))
		dec.DisallowUnknownFields()
		if err := dec.Decode(&l); err != nil || l.Incomplete || l.Value == nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestARefusalSaysWhatTheFileIs(t *testing.T) {
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1, nil, []byte("a"))
	segment, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for kind, file := range map[string]string{
		"not JSON Lines in UTF-8": "\x1f\x8b\x08", // gzip
		"unpack":                  "PK\x03\x04\x14\x00\n",
		"save text as UTF-8":      "{\x00}\x00", // UTF-16 without a byte order mark
		"log segment":             string(segment),
		"JSON array":              "[\n" + good + "\n]",
		"indented":                "{\n  \"partition\": 0\n}",
		"CSV":                     "key,value\n",
		"kcat":                    `{"topic":"t","partition":0,"tstype":"create","ts":1,"headers":["a","b"],"payload":""}`,
		"rpk":                     `{"topic":"t","value":"a","timestamp":1,"partition":0,"offset":0}`,
		"klamm produce":           `{"order":1}`,
		"1000000 headers":         `{"headers":[` + strings.Repeat("{},", maxHeaders) + `{}]}`,
	} {
		if _, err := readText(file); !strings.Contains(fmt.Sprint(err), kind) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestOtherSpellingsOfALineAreTheSameRecord(t *testing.T) {
	want := []Record{{Partition: 1, Timestamp: 2, Value: []byte{0xff, 0xff}, Line: 1,
		Headers: []record.Header{{Key: "h"}}}}
	for _, line := range []string{
		`{"partition":1,"timestamp":2,"value":{"base64":"//8="},"headers":[{"key":"h"}]}`,
		`{ "headers": [ {"value": null, "key": "h"} ], "value": {"base64": "//8="}, "timestamp": 2, "partition": 1 }`,
		`{"Partition":1,"t\u0069mestamp":2,"value":{"base64":"\/\/8="},"headers":[{"KEY":"\u0068"}],"offset":null,` +
			`"time":null,"form":null,"version":1}`,
	} {
		if got, err := readText(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
}

func TestOnlyTextIsWrittenAsAString(t *testing.T) {
	for data, want := range map[string]string{
		"<ü>\t\"\u00a0": `"<ü>\t\"` + "\u00a0\"", "a\u2028\u2029": `"a\u2028\u2029"`,
		"\x00": `{"base64":"AA=="}`, "\x7f": `{"base64":"fw=="}`,
		"\u0085": `{"base64":"woU="}`, "\xc2": `{"base64":"wg=="}`,
	} {
		if got := appendBytes(nil, []byte(data)); string(got) != want {
			t.Errorf("%q: %s, want %s", data, got, want)
		}
	}
}
