package textfile

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func encode(t *testing.T, e encoding.Encoding, text string) string {
	t.Helper()
	out, err := e.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestEverySavedFormGivesTheSameText(t *testing.T) {
	const want = "a=größe 🙂\n\nb=上海\n"
	for _, e := range []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			data := encode(t, e, strings.ReplaceAll(want, "\n", end))
			if got, err := Decode("f", []byte(data+data)); got != want+want || err != nil {
				t.Errorf("%v with %q, joined twice: %q, %v", e, end, got, err)
			}
		}
	}
}

func TestOtherEncodingsAreRefusedWithTheLine(t *testing.T) {
	wide := encode(t, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), "a=1\r\n")
	for data, line := range map[string]int{
		"a=1\nb=gr\xf6\xdfe":       2, // ISO 8859-1
		BOM + "a=1\nb=gr\xf6\xdfe": 2,
		"a=1\nb=gr\uFFFDe":         2, // opened as UTF-8, and saved
		"a=1\n" + wide:             2,
		wide + "key=12\n":          2,
		wide + "\x00\xd8a\x00":     2,
		"\x1f\x8b\x08\x00":         1, // gzip
		encode(t, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), "a=1"): 1,
		encode(t, utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), "a=1"):          1,
	} {
		_, err := Decode("f", []byte(data))
		if e, ok := errors.AsType[*Error](err); !ok || e.Line != line || !strings.HasSuffix(e.Error(), "save it as UTF-8") {
			t.Errorf("%q: %v", data, err)
		}
	}
}

func TestACommentKeepsItsBytes(t *testing.T) {
	if got, err := DecodeCommented("f", []byte("# gr\xf6\xdfe\r\na=größe")); got != "# gr\xf6\xdfe\na=größe" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestReadKeepsTheCause(t *testing.T) {
	path := filepath.Join(t.TempDir(), "absent")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) || !strings.HasPrefix(err.Error(), path+": ") {
		t.Error(err)
	}
}

func TestLinesKeepTheirNumbers(t *testing.T) {
	got := map[int]string{}
	for n, line := range Lines(" a \n\t\nb") {
		got[n] = line
	}
	if len(got) != 2 || got[1] != "a" || got[3] != "b" {
		t.Error(got)
	}
}

func TestIntIsDecimal(t *testing.T) {
	if n, err := Int(" 010\r", 64); n != 10 || err != nil {
		t.Error(n, err)
	}
	for value, want := range map[string]string{
		"": "a number is missing", "0x10": `"0x10" is not a whole number`, "40000": "40000 is out of range: the limit is 32767",
	} {
		if _, err := Int(value, 16); err == nil || err.Error() != want {
			t.Errorf("%q: %v", value, err)
		}
	}
}

func TestJSONNamesLineAndCause(t *testing.T) {
	for text, want := range map[string]string{
		" \n":                        "f: it is empty, but should be JSON",
		"{\"p\":[\n{\"n\":\"0\"}]}":  `f, line 2: "n" has text in quotes where a whole number belongs`,
		"{\"p\":[\n{\"n\":1.5}]}":    `f, line 2: "n" has 1.5 where a whole number belongs`,
		"[]":                         "f, line 1: the value has a list where an object in { } belongs",
		"{\"p\":[\n{\"n\":1},\n]}":   "f, line 3: not valid JSON: there is a comma before ]",
		"{\n“p”:[]}":                 `f, line 2: not valid JSON: it has the quote “ where " belongs`,
		`{"p":"C:\data"}`:            `f, line 1: not valid JSON: a backslash in a string must be written as \\`,
		"{\"p\":\u00a0[]}":           "f, line 1: not valid JSON: it has a no-break space where a plain one belongs",
		"{\"p\n\":[]}":               "f, line 1: not valid JSON: a string has a line break or a tab in it, or lacks its closing quote",
		"{p:[]}":                     "f, line 1: not valid JSON: a name must be in double quotes",
		"// plan\n{}":                "f, line 1: not valid JSON: it cannot have comments",
		"{}\n{}":                     "f, line 2: not valid JSON: more text follows its end",
		"{\"p\":[{}\n{}]}":           "f, line 2: not valid JSON: a comma or a closing bracket is missing before '{'",
		"{\"p\":[\n{\"n\":1}]\n\n\n": "f, line 2: the JSON ends too early: a closing bracket or quote is missing",
	} {
		var v struct {
			P []struct {
				N int `json:"n"`
			} `json:"p"`
		}
		if err := JSON("f", text, &v); err == nil || err.Error() != want {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}
