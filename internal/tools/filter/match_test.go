package filter

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// record returns a record with headers such as a=b. The text "nil" stands for null.
func record(key, value string, headers ...string) *kgo.Record {
	data := func(text string) []byte {
		if text == "nil" {
			return nil
		}
		return append([]byte{}, text...)
	}
	r := &kgo.Record{Key: data(key), Value: data(value), Timestamp: time.Date(2026, 12, 17, 14, 30, 0, 0, time.UTC)}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: data(value)})
	}
	return r
}

// afterSamples returns a matcher that uses its glance from the next record on.
func afterSamples(t *testing.T, s Search) *Matcher {
	t.Helper()
	f, err := Parse(s)
	if err != nil {
		t.Fatalf("%s: %v", s.Text, err)
	}
	if f.expression != nil {
		f.expression.checked = firstSampled
	}
	return f
}

func TestASearchFindsWhatAPersonCallsAMatch(t *testing.T) {
	for _, c := range []struct {
		record        *kgo.Record
		found, denied []string
	}{
		{record(`"c-1"`, `{}`),
			[]string{`key startsWith "c-"`, `key == "c-1"`, `key == '"c-1"'`, `key in ["c-1"]`, `key matches "^c-1$"`,
				`len(key) == 3`, `key > "c"`, `key != nil`, `fromJSON(key) == "c-1"`},
			[]string{`key != "c-1"`, `key not startsWith "c-"`, `key != 7`, `key.id != 7`}},
		{record(`{"id":8,"r":"eu"}`, `{"id":9}`),
			[]string{`key.id == 8`, `key["r"] == "eu" && id == 9`, `key == '{"r": "eu", "id": 8}'`, `"id" in key`,
				`key contains "eu"`, `key != ""`, `value.id == 9`, `key.other == nil`},
			[]string{`key.id == 9`, `key != "8"`, `key not startsWith "eu"`}},
		{record(`[7]`, `[{"a":1}]`), []string{`key[0] == 7`, `value[0].a == 1`, `fields[5].a == nil`}, []string{`a != 1`}},
		{record("7", "nil", "retries=3", `error={"code":"E\u0031"}`, "reason=timed out", "none=nil"),
			[]string{`key == 7`, `key > 6.5`, `value == nil`, `value == null`, `value == ""`, `len(value) == 0`,
				`(value ?? "x") == "x"`, `headers.retries > 2`, `headers.retries == "3"`, `headers.error.code == "E1"`,
				`headers.none == nil`, `headers.absent == ""`, `headers.absent == nil`, `"none" in headers`,
				`timed out`, `E1`, `retries`, `retries=3`},
			[]string{`value != nil`, `headers.absent != ""`, `!(headers.absent > 1)`, `timed in`}},
		{record("nil", ""), []string{`key == nil`, `key == ""`, `value != nil`}, []string{`value == nil`, `key != ""`}},
		{record("k", `{"id":"1234","total":"120.50","n":707,"zip":"01234","on":"true","word":"abc","tags":["new"]}`),
			[]string{`id == 1234`, `total > 100`, `total > "99"`, `total == 120.5`, `n == "707"`, `n in ["707"]`,
				`zip == 1234`, `total * 2 == 241`, `n startsWith "70"`, `on == true`, `on && n > 1`, `tags contains "new"`,
				`word != 1 || n == 707`, `round(total) == 121`, `n in [1, "a", 707]`, `n not in [1, "a"]`},
			[]string{`id != 1234`, `zip == "1234"`, `word != 1`, `!(word == 1)`, `not (word > 1)`, `word not in [1, 2]`,
				`tags != "new"`, `!(word > 1 && n == 707)`, `word.x != 1`, `(word == 1) == false`, `!(int(word) > 1)`}},
		{record("k", `{"at":"2026-12-17T14:30:00.000Z","local":"2026-12-17T14:30:00.000","day":"2026-12-17",
			"clock":"09:30:00.000","east":"2026-12-17T23:30:00+09:00","ms":1797517800000,"s":1797517800}`),
			[]string{`at >= "2026-12-17T14:30:00Z"`, `at == "2026-12-17T15:30+01:00"`, `at < "2026-12-17 15:00"`,
				`at == east`,
				`at == "2026-12-17"`, `at <= "2026-12-17"`, `at > "2026-12-17"`, `at > "2026-12"`, `day == 2026-12-17`,
				`at == 2026-12-17T15:30+01:00`, `local == "2026-12-17 14:30"`, `date(local) == time`, `clock == "9:30"`,
				`clock < "10:00"`, `time == at`, `time > "2026-12-17 14:00"`, `ms == at`, `s == at`, `ms == "2026-12-17"`,
				`time == 1797517800000`, `at - east == duration("0s")`, `at startsWith "2026-12"`, `time.Year() == 2026`},
			[]string{`at > "2026-12-17 15:00"`, `at != east`, `at < "2026-12-17"`, `ms > "2026-12-18"`, `at > "12/17/2026"`,
				`!(at > "15:00")`, `time != "noon"`}},
		{record("k", `{"ü":1,"amount":9999999999999999.9999,"price":19.9,"huge":123456789012345678901234567890}`),
			[]string{`ü == 1 && amount == 9999999999999999.9999`, `amount > 9999999999999999.9998`, `amount < 1e16`,
				`amount + 0.0001 == 10000000000000000`, `-amount == -9999999999999999.99990`, `abs(-amount) == amount`,
				`price * 3 == 59.7`, `price / 0.1 == 199`, `huge == 123456789012345678901234567890`, `ceil(amount) > 1`},
			[]string{`amount == 9999999999999999.9998`, `amount == 10000000000000000`, `price / 0 != 1`,
				`huge == 123456789012345678901234567891`}},
		{record(`{"@type":"long","@value":12}`,
			`{"@type":"shop.Cancelled","n":{"@type":"long","@value":5},"to":{"@value":{"a":[1]},"@type":"x"}}`),
			[]string{`key == 12`, `key == "12"`, `n == 5`, `n + 1 == 6`, `to.a[0] == 1`,
				`fields["@type"] endsWith "Cancelled"`,
				`@type == "shop.Cancelled"`, `value.@type == "shop.Cancelled"`, `Cancelled`},
			[]string{`key != 12`, `n != 5`}},
		{record("k", `{"@type":"string","@value":"abc"}`), []string{`value == "abc"`, `fields == "abc"`}, nil},
		{record("k", "\ufeff{\"a\":1}\r\n"), []string{`a == 1`, "\ufeffa == 1\r\n", `a.b == nil`, `b.c == nil`}, nil},
		{record(`"\u0074ool"`, `{"a":"caf\u00e9 a\/b \"q\" \u0074est","city":"Osaka"}`),
			[]string{`café`, `a/b`, `'"q"'`, `test`, `tool`, `value contains "café"`, `"city": "Osaka"`,
				`“café a”`}, nil},
		{record("k", `{"m":"not found; sign in failed; can't log in (timeout)! O'Brien [ERROR] x?a=1&b=2 war and peace"}`),
			[]string{`not found`, `sign in failed`, `can't log in`, `(timeout)`, `in (timeout)!`, `O'Brien`, `[ERROR]`,
				`x?a=1&b=2`, `war and peace`, `not found `},
			[]string{`not lost`, `user not in group`, `m not in group`, `!important`, `this or that`}},
		{record("k", "not JSON"), []string{`a == nil`, `value != "x"`}, []string{`a != 1`, `a not in [1]`, `!(a == 1)`}},
	} {
		for want, filters := range map[bool][]string{true: c.found, false: c.denied} {
			for _, text := range filters {
				s := Search{Text: text, Bounded: !strings.ContainsAny(text, "+(")}
				if found, _ := find(t, s, []*kgo.Record{c.record}); (found != "") != want {
					t.Errorf("%s is %v for %s %s", text, !want, c.record.Key, c.record.Value)
				} else if afterSamples(t, s).Matches(c.record) != want {
					t.Errorf("%s is %v after a glance", text, !want)
				}
			}
		}
	}
}

func TestAnItemThatCannotBeComparedNeitherHidesNorMakesAMatch(t *testing.T) {
	r := record("k", `{"items":[{},{"price":"n/a"},{"price":5,"ok":true}],"some":[{},{"price":"5"}]}`)
	for text, want := range map[string]bool{
		`any(items, .price > 1)`: true, `any(items, .ok)`: true, `!all(items, .price > 9)`: true,
		`count(some, .price > 1) == 1`: true, `sum(some, .price ?? 0) == 5`: true, `let n = items[2]; n.price == 5`: true,
		`none(items, .price > 9)`: false, `!any(items, .price == 9)`: false, `count(items, .price > 9) == 0`: false,
	} {
		if afterSamples(t, Search{Text: text}).Matches(r) != want {
			t.Errorf("%s is %v", text, !want)
		}
	}
}

func TestAComparisonThatCannotMeanWhatWasTypedSaysSo(t *testing.T) {
	records := []*kgo.Record{record("k", "nil"), record("k", "plain"), record(`{"id":8}`,
		`{"offset":900,"name":"Osaka","tags":["a"],"at":"2026-12-17T14:30:00.000Z","east":"2026-12-17T23:30+09:00"}`)}
	for text, want := range map[string]string{
		`name > 1`:                  `name > 1 cannot be decided for them: it compares the text "Osaka" with the number 1.`,
		`tags == "a"`:               "compares a list with",
		`at > "15:00"`:              `with the time of day "15:00"`,
		`time > "yesterday"`:        `with the text "yesterday"`,
		`key == "8"`:                "compares an object with",
		`name != "Lima"`:            "not a JSON object",
		`name && true`:              "neither true nor false",
		`date(name) > now()`:        "invalid date Osaka",
		`offset == 900`:             "which is fields.offset.",
		`id == 8`:                   "Did you mean key.id?",
		`key.number == 8`:           `One key is {"id":8}.`,
		`name=Osaka`:                "searched as a text",
		`name contains`:             "searched as a text",
		`name contains Osa`:         `write "Osa" with the quotes`,
		`osaka`:                     `lower(value) contains "osaka"`,
		`east > "2026-12-17 23:00"`: `counts as UTC. For another zone, write "2026-12-17T23:00:00+09:00".`,

		`not found`: "", `name == "Lima"`: "", `len(name) > 9`: "", `at > "2026-12-18"`: "", `fields.offset == 900`: "",
		`name > 1 || name == "Osaka"`: "", `value == nil`: "", `name != nil`: "",
	} {
		_, doubts := find(t, Search{Text: text}, records)
		if !strings.Contains(doubts, want) || want == "" && doubts != "" {
			t.Errorf("%s: %q, want %q", text, doubts, want)
		}
	}
	s := Search{Text: `time > "2026-12-17 15:00"`, Zone: time.FixedZone("", 3600)}
	if found, doubts := find(t, s, records); found != "" || !strings.Contains(doubts, "15:00:00+01:00") {
		t.Errorf("in another zone: found %q. %s", found, doubts)
	}
	first := afterSamples(t, Search{Text: "name > 1"})
	first.Matches(records[2])
	second := afterSamples(t, first.Search)
	if second.Recall(first.Learned()); !strings.Contains(strings.Join(second.Doubts(), ""), "cannot be decided") {
		t.Errorf("a later step says %q", second.Doubts())
	}
}

func TestAKeyIsFoundInEachSpelling(t *testing.T) {
	var records []*kgo.Record
	for _, key := range []string{`c-9`, `"c-9"`, `{"@type":"shop.Key","id":7,"r":"eu"}`,
		`{"r": "eu", "id": 7}`, `{"id":7}`,
		`{"@type":"long","@value":12}`, "\x00\xfe", "1.1", `[1,2]`, "c-9 "} {
		records = append(records, record(key, ""))
	}
	for key, want := range map[string]string{
		`c-9`: "01", `"c-9"`: "01", `"\u0063-9"`: "01", `"c-9 "`: "9", `{"id": 7, "r": "eu"}`: "23", `{ "id": 7.0 }`: "4",
		`{"@type":"shop.Other","id":7,"r":"eu"}`: "3", `12`: "5", `"\x00\xfe"`: "6", `1.10`: "", `[1, 2]`: "8", `[2,1]`: "",
	} {
		if found, _ := find(t, Search{Key: []byte(key)}, records); found != want {
			t.Errorf("%s finds %q, want %q", key, found, want)
		}
	}
	if _, doubts := find(t, Search{Key: []byte(`{"ID": 7}`)}, records[4:]); !strings.Contains(doubts, `is {"id":7}.`) {
		t.Error(doubts)
	}
}

// A broker parses and runs what people type.
func FuzzNoFilterPanics(f *testing.F) {
	for _, seed := range []string{`1 < abs(a) < 3`, `key.a[0]?.b ?? $env`, `any(b, .x in 1..2)`, `@type == 2026-12-17`,
		`ü > -.5e3`, `not found`, `time.Year() % 0 == 1`, `$env.key matches "("`, `b | sortBy(.x) | len() > 1_0.5`} {
		f.Add(seed, `{"a":1,"b":[{"x":"9:00"}]}`)
	}
	f.Fuzz(func(t *testing.T, text, data string) {
		for _, s := range []Search{{Text: text, Bounded: true}, {Key: []byte(text)}} {
			if m, err := Parse(s); err == nil {
				m.Matches(record(data, data, "h="+data))
				m.Doubts()
			}
		}
	})
}
