package filter

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func matcher(bounded bool, text string) (func(*kgo.Record) bool, error) {
	f, err := Parse(Search{Text: text, Bounded: bounded})
	if err != nil {
		return nil, err
	}
	return f.Matches, nil
}

func TestFiltersMatchFieldsAndKeys(t *testing.T) {
	r := &kgo.Record{Key: []byte("c-1"), Value: []byte(`{"total": 120, "tags": ["new"], "buyer": {"land": "DE"}}`)}
	for text, want := range map[string]bool{
		`total > 100 && key startsWith "c-"`: true, `total > 200`: false, `"new" in tags`: true, `buyer.land == "DE"`: true, `missing > 1`: false,
		`value matches "D[EF]"`: true, `len(value) > 10 and not (key == "x")`: true, `buyer?.land in ["AT", "DE"]`: true,
	} {
		keep, err := matcher(true, text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if keep(r) != want {
			t.Errorf("%s is %v", text, !want)
		}
	}
}

// Each of these could keep a broker busy for hours, or take its memory.
func TestABrokerRefusesFiltersWithoutBounds(t *testing.T) {
	for _, text := range []string{
		`let x = 1..900000; all(x, all(x, true))`, `let a = value + value; let b = a + a; b == ""`, `replace(value, "", value) == ""`, `repeat(value, 1000) == ""`,
		`all(tags, value contains #)`, `reduce(tags, #acc + #acc) == ""`, `value + value == ""`, `value matches "(a{1000}){1000}"`, `value matches value`, `len(1..100000000) > 0`,
		`value matches "` + string(make([]byte, longestFilter)) + `"`,
	} {
		if _, err := matcher(true, text); err == nil {
			t.Errorf("%.40s is accepted", text)
		}
	}
}

func TestTheSearchForTextsSkipsNoMatch(t *testing.T) {
	for filter, value := range map[string]string{
		`name == "anna" && n > 1`: `{"name":"\u0061nna","n":2}`, `name == "bert" || n > 1`: `{"n":2}`, `!(name == "bert")`: `{}`, `key == "k"`: `{}`,
		`name not contains "b"`: `{"name":"anna"}`,
	} {
		keep, err := matcher(false, filter)
		r := &kgo.Record{Key: []byte("k"), Value: []byte(value)}
		if err != nil || !keep(r) || !keep(r) { // only the second call searches for texts
			t.Errorf("%s does not match %s: %v", filter, value, err)
		}
	}
}

func TestFiltersCompareValuesExactly(t *testing.T) {
	r := &kgo.Record{Value: []byte(` {"id": 9007199254740992, "ids": [9007199254740993], "big": 18446744073709551615,
		"least": -9223372036854775808, "price": 123.45, "n": 7, "none": null, "text": "18446744073709551615",
		"at": "2026-01-02T03:04:05.006Z", "day": "1970-01-03", "value": 5, "count": 2, "type": "a", "date": {"max": 1}}`)}
	for want, filters := range map[bool][]string{
		true: {
			`id == 9007199254740992`, `id < 9007199254740993`, `9007199254740993 in ids`, `ids[-1] > 9007199254740992.0`,
			`big == 18446744073709551615`, `big > 0`, `big - 1 == 18446744073709551614`, `big % 10 == 5`, `id * id > id`,
			`least == -9223372036854775808`, `text == "18446744073709551615"`,
			`price == 123.45`, `price > 123`, `-price < 0`, `n == 7.0`, `n / 2 == 3.5`, `n not in [1, 2]`, `1 < n < 8`,
			`at > date("2026-01-02")`, `at < now() - duration("1h")`, `at == 1767323045006`, `day == 2`,
			`none > 1 || n == 7`, `n == 7 && (none.x == 1 or price > 1)`, `none == nil`, `(none ?? 3) == 3`,
			`fields.value == 5`, `count > 1`, `type == "a"`, `date.max == 1`, `"max" in date`, `offset == 0`,
		},
		false: {
			`id == 9007199254740993`, `id in [9007199254740993]`, `id in ids`, `big == 18446744073709551614`, `big == -1`,
			`at > date("2026-01-03")`, `none > 1`, `!(none > 1)`, `none > 1 || n == 8`, `n % 0 == 1`, `type > 1`,
		},
	} {
		for _, text := range filters {
			keep, err := matcher(true, text)
			if err != nil || keep(r) != want {
				t.Errorf("%s is not %v: %v", text, want, err)
			}
		}
	}
	for _, text := range []string{
		`any(ids, # == 9007199254740993)`, `n in 1..9`, `let x = n + 1; x == 8`, `count(ids, # > 1) == 1`,
		`(n > 1 ? type + "b" : "") == "ab"`, `text[0:n-5] == "18"`,
	} {
		if keep, err := matcher(false, text); err != nil || !keep(r) {
			t.Errorf("%s does not match: %v", text, err)
		}
	}
}

var searched = []*kgo.Record{
	{Key: []byte("c-7"), Value: []byte(`{"total": 12, "paid": true, "to": {"city": "Osaka", "vip": true}, "first-name": "A"}`)},
	{Key: []byte("c-70"), Value: []byte(`{"total": 7, "paid": false, "to": {"city": "M\u00fcnchen"}, "items": [{"sku": 1}]}`),
		Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("shop")}}, Timestamp: time.UnixMilli(2000)},
	{Key: []byte{}, Value: []byte(`{"paid": null, "time": 5, "to": {"city": "New York"}, "mail": "a@example.com"}`)},
	{Value: []byte(`not JSON, from Osaka`)},
}

// find returns the indexes of the records that a search finds, and its doubts.
func find(t *testing.T, s Search, records []*kgo.Record) (found, doubts string) {
	t.Helper()
	f, err := Parse(s)
	if err != nil {
		t.Fatalf("%s: %v", s.Text, err)
	}
	for i, r := range records {
		if f.Matches(r) {
			found += string(rune('0' + i))
		}
	}
	return found, strings.Join(f.Doubts(), " ")
}

func TestAWordIsSearchedUnlessItIsAFlag(t *testing.T) {
	for text, want := range map[string]string{
		`Osaka`: "03", `c-7`: "01", `München`: "1", `New York`: "2", `a@example.com`: "2", `example.com`: "2", `12`: "0",
		`total`: "01", `"not JSON"`: "3", `not`: "3",
		// These have selected the same records in 0.5.0.
		`paid`: "0", ` paid `: "0", `to.vip`: "0", `fields.paid`: "0", `to?.vip`: "0", `true`: "0123", `false`: "",
		`not paid`: "1", `$env.paid`: "0", `$env["first-name"] == "A"`: "0", `len(to) == 2 && to.vip`: "0",
		`"paid"`: "012", `headers.source == "shop"`: "1", `items[0].sku == 1`: "1", `let n = total; n > 10`: "0",
	} {
		if found, doubts := find(t, Search{Text: text}, searched); found != want || doubts != "" {
			t.Errorf("%s finds %q, want %q. %s", text, found, want, doubts)
		}
	}
	mixed := append(searched[:2:2], &kgo.Record{Value: []byte(`{"note": "unpaid"}`)})
	if found, doubts := find(t, Search{Text: "paid"}, mixed); found != "02" || !strings.Contains(doubts, "paid == true") {
		t.Errorf("a flag that is also a word finds %q. %s", found, doubts)
	}
	for _, text := range []string{`total >`, `city = "Osaka"`, `lenght(city) > 1`} {
		if _, err := Parse(Search{Text: text}); err == nil || !strings.Contains(err.Error(), "in quotes") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestAFieldThatNoRecordHasIsNamed(t *testing.T) {
	for text, want := range map[string]string{
		`totl > 10`:              "the field totl. Did you mean total?",
		`city == "Osaka"`:        "the field city. Did you mean to.city?",
		`to.cty == "Osaka"`:      "the field to.cty. Did you mean to.city?",
		`TOTAL > 1 || total > 1`: "the field TOTAL. Did you mean total?",
		`value.totl > 1`:         "the field value.totl. Did you mean total?",
		`first-name == "A"`:      `Did you mean fields["first-name"]?`,
		`sku == 1`:               "items[0].sku",
		`to.city == Osaka`:       `write "Osaka" with the quotes`,
		`headers["sorce"] == ""`: `the header "sorce". Did you mean headers.source?`,
		`zzz == "absent"`:        "the field zzz.",
	} {
		if _, doubts := find(t, Search{Text: text}, searched); !strings.Contains(doubts, want) {
			t.Errorf("%s: %q lacks %q", text, doubts, want)
		}
	}
	rare := append(slices.Repeat(searched[3:], 2*firstSampled), searched[0])
	if _, doubts := find(t, Search{Text: `city == "Osaka"`}, rare); !strings.Contains(doubts, "to.city") {
		t.Errorf("a field of one late record: %s", doubts)
	}
	if _, doubts := find(t, Search{Text: `mail == "absent"`}, searched); doubts != "" {
		t.Errorf("a field that exists is denied: %s", doubts)
	}
	if _, doubts := find(t, Search{Text: `total > 1`}, searched[3:]); !strings.Contains(doubts, "not JSON") {
		t.Errorf("without JSON: %s", doubts)
	}
}

func TestALaterStepKnowsTheFieldsOfAnEarlierOne(t *testing.T) {
	first, _ := Parse(Search{Text: "total > 99 || totl > 99"})
	first.Matches(searched[0])
	second, _ := Parse(first.Search)
	second.Recall(first.Learned())
	second.Matches(searched[2])
	if doubts := second.Doubts(); len(doubts) != 1 || !strings.Contains(doubts[0], "totl") {
		t.Error(doubts)
	}
}

func TestAKeyIsWholeAndAnEndTimeIsExcluded(t *testing.T) {
	for want, s := range map[string]Search{
		"0": {Key: []byte("c-7")}, "2": {Key: []byte{}}, "023": {Until: time.UnixMilli(2000)},
		"1": {Until: time.UnixMilli(2001), Key: []byte("c-70"), Text: "total < 10"},
	} {
		if found, doubts := find(t, s, searched); found != want || doubts != "" {
			t.Errorf("%+v finds %q, want %q. %s", s, found, want, doubts)
		}
	}
	if _, doubts := find(t, Search{Key: []byte("c-")}, searched); !strings.Contains(doubts, `similar one is "c-7"`) {
		t.Error(doubts)
	}
}

// standardJSON decodes with encoding/json, without rounding integers. It returns nil for other data.
func standardJSON(data []byte) (value any) {
	in := json.NewDecoder(bytes.NewReader(data))
	in.UseNumber()
	if in.Decode(&value) != nil || len(bytes.TrimSpace(data[in.InputOffset():])) > 0 {
		return nil
	}
	return withNumbers(value)
}

func withNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		return parseNumber(string(v))
	case map[string]any:
		for name, field := range v {
			v[name] = withNumbers(field)
		}
		_, hasType := v[typeMember]
		if wrapped, ok := v[valueMember]; ok && hasType && len(v) == 2 {
			return wrapped
		}
	case []any:
		for i, item := range v {
			v[i] = withNumbers(item)
		}
	}
	return value
}

func FuzzFiltersReadJSONLikeTheStandardLibrary(f *testing.F) {
	for _, seed := range []string{
		`{"a":{"b":[1,-0.5e+3,true,null,{}],"c":"x"},"d":[[]]}`, ` {"a" : {"b":1}, "a":{"b":2}} `, `{"\u0061":{"b":"\ud83d\ude00\ud83d\n"}}`,
		"{\"a\":{\"b\":\"long enough \xff for words ü\"}}", `{"a":{"b":1},}`, `{"a":{"b":1}}x`, `{"a":{"b":01}}`, `[1,]`, `"\x"`, `1.`, `-`,
		"{\"a\":{\"b\":1},\"c\":\"a long text\twith a tab\"}", `{"a":{"b":18446744073709551615},"c":tru}`, ``,
		`{"a":{"@type":"x","@value":{"b":{"@value":1,"@type":"long"}}}}`, `{"a":{"@type":"x","@value":{"b":1},"c":2}}`, "\ufeff{}",
		strings.Repeat("[", maxNesting+1) + strings.Repeat("]", maxNesting+1),
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want := standardJSON(bytes.TrimPrefix(data, []byte(byteOrderMark)))
		if got := nilIfNull(decodeAll(data)); !reflect.DeepEqual(got, want) {
			t.Fatalf("got %#v, want %#v", got, want)
		}
		root, path := &field{}, []string{"a", "b"}
		root.add(path).whole = true
		root.decode([]byte(`{"a":{"b":"of an earlier record"}}`))
		got, has := lookUp(root.decode(data), path)
		if want, exists := lookUp(want, path); has != exists || !reflect.DeepEqual(got, want) {
			t.Fatalf("a.b is %#v, want %#v", got, want)
		}
	})
}

func FuzzAGlanceMissesNoMatch(f *testing.F) {
	for _, seed := range []string{`{"a":5,"b":{"a":"xy"}}`, `{"\u0061" : 5.0}`, `{"a":1,"a":7}`, `{"a":"1970-01-06"}`, `{"b":{"a":"\u0078y"}}`,
		`{"c":"\"a\":1","a":-3}`, `{"a":9007199254740993}`, `{"a":2,"type":"x"}`, `{"aa":1,"a":null}`, `{"ü":5}`,
		`{"padding that is long":"a\"a\"aaaa","type" :"x","and more of it":{"a":1},"a":5,"at the end, too":0}`, `{"\u00fc":5}`} {
		f.Add([]byte(seed))
	}
	var expressions []*expression
	for _, text := range []string{`a == 5`, `a > 4.5`, `a <= -3`, `a == "1970-01-03"`, `b.a startsWith "x"`, `b.a == "xy" || a >= 7`,
		`a < 6 && b.a contains "y"`, `type endsWith "x"`, `fields.a > 9007199254740992`, `ü == 5`, `a != 1 && a > 0`} {
		e, err := compileExpression(Search{Text: text, Bounded: true})
		if err != nil || e.glance == nil {
			f.Fatalf("%s has no glance: %v", text, err)
		}
		expressions = append(expressions, e)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, e := range expressions {
			thorough := *e
			if thorough.glance = nil; thorough.matches(&kgo.Record{Value: value}) && !e.glance(value) {
				t.Errorf("%s misses %s", e.fields.text, value)
			}
		}
	})
}
