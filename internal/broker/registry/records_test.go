package registry

import (
	"strings"
	"testing"
)

func TestRecordsHaveTheFormOfOtherRegistries(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), "200")
	r.want("POST /subjects/a<b/versions", body(`{"$ref":"x"}`, `"schemaType":"JSON"`), "422")
	r.want("POST /subjects/a<b/versions", body(`["Money"]`, usesMoney), "200")
	r.want("POST /subjects/j/versions", body(`{}`, `"schemaType":"JSON"`), "200")
	r.want("PUT /config", `{"compatibility":"NONE"}`, "200")
	r.want("PUT /mode/j", `{"mode":"READONLY"}`, "200")
	var got []string
	for _, record := range r.log[1:] {
		got = append(got, string(record.Key), string(record.Value))
	}
	want := `{"keytype":"SCHEMA","subject":"a<b","version":1,"magic":1}
{"subject":"a<b","version":1,"id":2,` + usesMoney + `,"schema":"[\"Money\"]","deleted":false}
{"keytype":"SCHEMA","subject":"j","version":1,"magic":1}
{"subject":"j","version":1,"id":3,"schemaType":"JSON","schema":"{}","deleted":false}
{"keytype":"CONFIG","subject":null,"magic":0}
{"compatibilityLevel":"NONE"}
{"keytype":"MODE","subject":"j","magic":0}
{"mode":"READONLY"}`
	if got := strings.Join(got, "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestTheRecordsOfAnotherRegistryAreServedAsTheyAre(t *testing.T) {
	const stored = "01234567-89ab-cdef-0123-456789abcdef"
	flawed := order(`"name":"a","type":"string","default":null`)
	r := newRig(t)
	r.write(`{"keytype":"NOOP","magic":0}`, "",
		`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`,
		body(flawed, `"id":7`, `"guid":"`+stored+`"`, `"metadata":{"properties":{"owner":"x"}}`, `"ruleSet":null`),
		`{"keytype":"SCHEMA","subject":"b","version":1,"magic":1}`, body("no schema", `"id":8`),
		`{"keytype":"SCHEMA","subject":"c","version":1,"magic":0}`, body(`"int"`, `"id":9`),
		`{"keytype":"SCHEMA","subject":"c","version":2,"magic":1}`, body(`"long"`, `"id":10`),
		`{"keytype":"DELETE_SUBJECT","subject":"c","magic":0}`, `{"subject":"c","version":1}`,
		`{"keytype":"CONFIG","subject":"b","magic":0}`, `{"compatibilityLevel":"FULL","later":1}`,
		`{"keytype":"LATER","magic":0}`, "{}",
		"no JSON", "{}",
		`{"keytype":"SCHEMA","subject":"d","version":1,"magic":1}`, `{"id":"x"}`)
	if s := r.state.Stats(); s.Skipped != 3 || s.Versions != 4 || r.state.Unsupported() != nil {
		t.Errorf("got %+v", s)
	}
	r.want("POST /subjects/a/versions", body(" "+flawed), `"id":7`, stored, `"metadata":{"properties":{"owner":"x"}}`)
	r.want("GET /schemas/guids/"+stored, "", "200")
	r.want("GET /schemas/ids/8/schema", "", "200 no schema")
	r.want("POST /subjects/b/versions", body(`"int"`), "409", "cannot parse version 1")
	r.want("GET /subjects/c/versions", "", "[2]")
	r.want("POST /subjects/e/versions", body(`"float"`), `"id":11`)

	r.want("DELETE /subjects/a", "", "200")
	r.want("PUT /config/b", `{"compatibility":"NONE"}`, "200")
	for i, field := range []string{`"guid":"` + stored, `"later":1`} {
		if value := r.log[len(r.log)-2+i].Value; !strings.Contains(string(value), field) {
			t.Errorf("%s lacks %s", value, field)
		}
	}
	r.write(`{"keytype":"CLEAR_SUBJECT","subject":"c","magic":0}`, `{"subject":"c"}`)
	r.want("GET /subjects/c/versions?deleted=true", "", "[2]")
}

func TestNoSpellingOfAKeyOutlivesADeletion(t *testing.T) {
	r := newRig(t)
	r.write(`{"subject":"a","version":1,"magic":1,"keytype":"SCHEMA"}`, body(`"int"`, `"id":1`),
		`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`, body(`"int"`, `"id":1`),
		`{"keytype": "SCHEMA", "subject": "a", "version": 1, "magic": 1}`, body(`"int"`, `"id":1`),
		`{"subject":"a","magic":0,"keytype":"CONFIG"}`, `{"compatibilityLevel":"FULL"}`)
	r.want("DELETE /subjects/a", "", "200")
	r.want("DELETE /subjects/a?permanent=true", "", "200")
	if left := r.compacted(); left != nil {
		t.Errorf("a compaction leaves %q", left)
	}
}

func TestRulesAndContextsAreNotServed(t *testing.T) {
	for feature, record := range map[string][2]string{
		"version 1 of subject a has a rule set": {`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`,
			body(`"int"`, `"id":1`, `"ruleSet":{"domainRules":[{"name":"encrypt"}]}`)},
		"has a context": {`{"keytype":"SCHEMA","subject":":.eu:a","version":1,"magic":1}`, body(`"int"`, `"id":1`)},
		"the whole registry has the setting defaultRuleSet": {`{"keytype":"CONFIG","subject":null,"magic":0}`,
			`{"defaultRuleSet":{"domainRules":[{}]}}`},
	} {
		r := newRig(t)
		r.write(record[0], record[1])
		if err := r.state.Unsupported(); err == nil || !strings.Contains(err.Error(), feature) {
			t.Errorf("got %v, want %s", err, feature)
		}
		if r.write(record[0], ""); r.state.Unsupported() != nil {
			t.Errorf("%s stays after its tombstone", feature)
		}
	}
}
