package registry

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
)

// The tests in this file begin with the records of another registry.

func versionKey(subject string, number int) string {
	return string(place{subject, int32(number)}.key())
}

func configOf(subject string) string { return string(settingKey{configKey, subject}.key()) }

// wantTroubles checks that each trouble, as "where: reason", has a text.
func (r *rig) wantTroubles(texts ...string) {
	r.Helper()
	e := r.state.Examine(r.Context(), r.parsed, 1<<20)
	ok := len(e.Troubles) == len(texts) && e.Pending == 0
	for i := range min(len(texts), len(e.Troubles)) {
		ok = ok && strings.Contains(e.Troubles[i].Where+": "+e.Troubles[i].Reason, texts[i])
	}
	if !ok {
		r.Errorf("got %+v\nwant %q", e, texts)
	}
}

func TestAnEmptyValueIsATombstone(t *testing.T) {
	r := newRig(t)
	r.write(versionKey("a", 1), body(`"int"`, `"id":1`), versionKey("b", 1), body(`"int"`, `"id":1`),
		configOf("a"), `{"compatibilityLevel":"NONE"}`, string(settingKey{modeKey, "a"}.key()), `{"mode":"READONLY"}`)
	for _, key := range []string{versionKey("b", 1), configOf("a"), string(settingKey{modeKey, "a"}.key()),
		`{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}`, `{"keytype":"NOOP","magic":0}`} {
		r.append(Record{[]byte(key), []byte{}})
	}
	r.want("POST /subjects/a/versions", body(`"string"`), "409", "BACKWARD")
	r.want("GET /subjects?deleted=true", "", `["a"]`)
	r.wantTroubles()
}

func TestASchemaWithMetadataKeepsItsGUID(t *testing.T) {
	hashed := guid(md5.Sum([]byte(`"int"` + "\x01" + "a.fPIIx" + "ownera" + "teamb" + "team")))
	stored := guid(md5.Sum([]byte("any")))
	r := newRig(t)
	r.write(versionKey("plain", 1), body(`"int"`, `"id":3`),
		versionKey("a", 1), body(`"int"`, `"id":1`,
			`"metadata":{"tags":{"a.f":["x","PII"]},"properties":{"team":"b","owner":"a"},"sensitive":["team"]}`),
		versionKey("b", 1), body(`"long"`, `"id":2`, `"md5":"`+base64.StdEncoding.EncodeToString(stored[:])+`"`))
	for range 2 {
		r.want("GET /schemas/guids/"+hashed.String(), "", `"guid":"`+hashed.String(), `"owner":"a"`)
		r.want("GET /schemas/guids/"+stored.String(), "", `"guid":"`+stored.String(), `\"long\"`)
		r.want("GET /schemas/guids/"+hashOf(`"int"`, nil).String(), "", `"guid":"`+hashOf(`"int"`, nil).String()+`","schema"`)
		r.send("DELETE /subjects/a", "")
		r.compact()
	}
}

func TestASubjectWithAnOldFlawTakesNewVersions(t *testing.T) {
	const flawed = `"name":"a","type":"string","default":null`
	r := newRig(t)
	r.write(versionKey("orders-value", 1), body(order(flawed), `"id":1`))
	r.want("POST /compatibility/subjects/orders-value/versions", body(order(flawed, optional("b"))), `"is_compatible":true`)
	r.want(addToOrders, body(order(flawed, optional("b"))), `"version":2`)
	further := body(order(flawed, optional("b"), `"name":"c","type":"int","default":null`))
	r.want(addToOrders, further, "42201", "Order.c: the default null does not fit")
	r.want("POST /subjects/new/versions", body(order(flawed)), "42201", "Order.a: ")
	r.want("PUT /config", `{"validateNewSchemas":false}`, "200")
	r.want("GET /config", "", `{"compatibilityLevel":"BACKWARD","validateNewSchemas":false}`)
	r.want("POST /subjects/new/versions", body(order(flawed)), `"id":1`)

	file := func(more string) string {
		return `syntax = "proto3"; package db-server.inventory; import "google/api/field_behavior.proto";
			message Value { string a = 1 [(google.api.field_behavior) = REQUIRED]; ` + more + ` }`
	}
	r = newRig(t)
	r.write(versionKey("orders-value", 1), body(file(""), `"id":1`, protobuf))
	r.want("GET /schemas/ids/1?format=serialized", "", "200")
	r.want(addToOrders, body(file("int32 b = 2 [(google.api.field_behavior) = OPTIONAL];"), protobuf), `"version":2`,
		"package db-server.inventory;", "= OPTIONAL")
	r.want(addToOrders, body(file("string b = 2;"), protobuf), "409")
	r.wantTroubles()
}

func TestTheDoctorLearnsWhatCannotBeUsed(t *testing.T) {
	r := newRig(t)
	r.write(versionKey("a", 1), body("message {", `"id":1`, protobuf),
		versionKey("b", 1), body(order(moneyField), `"id":2`, usesMoney),
		versionKey("c", 1), body(`"int"`, `"id":3`),
		`{"keytype":"LATER","magic":0}`, "{}", `{"keytype":"CONTEXT","context":".__GLOBAL","magic":0}`, "{}")
	if e := r.state.Examine(t.Context(), r.parsed, 1); e.Pending == 0 {
		t.Errorf("one byte was enough for all: %+v", e)
	}
	r.wantTroubles(`the record {"keytype":"LATER","magic":0}: it is skipped: klamm does not know the key type "LATER"`,
		"version 1 of subject a: klamm serves its text, but cannot parse it: line 1",
		"version 1 of subject b: klamm serves its text, but cannot parse it: its reference Money")
	r.write(versionKey("money", 1), body(money, `"id":4`), `{"keytype":"LATER","magic":0}`, "")
	r.want("DELETE /subjects/a", "", "200")
	r.wantTroubles()
}

func TestEachStoredSettingIsHonouredOrRefusedByName(t *testing.T) {
	r := newRig(t)
	r.write(configOf(allContexts), `{"compatibilityLevel":"FULL"}`, versionKey("a", 1), body(order(required("a")), `"id":1`))
	r.want("GET /config/a?defaultToGlobal=true", "", "FULL")
	r.want("POST /subjects/a/versions", body(order()), "409", "FULL")
	r.want("DELETE /config", "", "FULL")
	r.want("GET /config", "", "BACKWARD")

	for name, field := range map[string]string{
		"compatibilityPolicy=LENIENT": `"compatibilityPolicy":"LENIENT"`,
		"compatibilityGroup":          `"compatibilityGroup":"major"`,
		"defaultMetadata":             `"defaultMetadata":{"properties":{"owner":"a"}}`,
		"validateFields":              `"validateFields":true`,
	} {
		r.write(configOf("a"), `{"compatibilityLevel":"NONE",`+field+`}`)
		r.wantTroubles("subject a: klamm does not support its setting " + name)
		r.want("POST /subjects/a/versions", body(order(required("a"))), `"id":1`)
		r.want("POST /subjects/a/versions", body(order()), "42205", name, "klamm schema compatibility a --set default")
	}
	r.write(configOf("a"), `{"compatibilityLevel":"NONE","compatibilityPolicy":"STRICT","validateFields":false}`)
	r.wantTroubles()
	r.want("PUT /mode/a", `{"mode":"READWRITE"}`, "200")
	r.write(string(settingKey{kind: modeKey}.key()), `{"mode":"READONLY_OVERRIDE"}`)
	r.want("POST /subjects/a/versions", body(order()), "42205", "READONLY_OVERRIDE")
	r.want("DELETE /mode", "", "200")
	r.want("POST /subjects/a/versions", body(order()), `"version":2`)
}

func TestSerializersGetTheAssociationsOfAnotherRegistry(t *testing.T) {
	const (
		topic = `"resourceName":"orders","resourceNamespace":"c1","resourceType":"topic","associationType":"value"`
		asks  = "GET /associations/resources/%s/orders?resourceType=topic&associationType=%s"
	)
	r := newRig(t)
	r.write(versionKey("events", 1), body(`"int"`, `"id":1`),
		`{"keytype":"ASSOC","tenant":"default",`+topic+`,"magic":0}`, `{"subject":"events",`+topic+`,"frozen":true}`)
	r.want(fmt.Sprintf(asks, "-", "value"), "", `200 [{"subject":"events",`+topic+`,"frozen":true}]`)
	r.want(fmt.Sprintf(asks, "c1", "value"), "", "200")
	r.want(fmt.Sprintf(asks, "c2", "value"), "", "404")
	r.want(fmt.Sprintf(asks, "-", "key"), "", "404")
	r.want("GET /associations/subjects/events", "", `200 [{"subject":"events",`)
	r.want("GET /associations/subjects/other", "", "200 []")
	r.allows = only("WRITE pay")
	r.want(fmt.Sprintf(asks, "-", "value"), "", "404")
	r.want("GET /associations/subjects/events", "", "403")
	r.allows = nil
	r.want("POST /subjects/events/versions", body(`"long"`), "42205", "READONLY")
	r.want("PUT /mode/events", `{"mode":"READWRITE"}`, "200")
	r.want("DELETE /subjects/events", "", "200")
	r.want(fmt.Sprintf(asks, "-", "value"), "", "404")
	r.wantTroubles()
}

func TestAVersionWhoseIDNamesAnotherSchemaIsNeverFound(t *testing.T) {
	r := newRig(t)
	r.write(versionKey("amount", 1), body(`"int"`, `"id":7`), versionKey("name", 1), body(`"string"`, `"id":7`),
		versionKey("spelled", 1), body(`{"type": "int"}`, `"id":7`))
	r.wantTroubles("version 1 of subject name: its id 7 belongs to another schema, that of version 1 of subject amount")
	r.want("POST /subjects/spelled", body(`"int"`), `"id":7`)
	r.want("POST /subjects/name", body(`"string"`), "40403")
	r.want("GET /subjects/name/versions/latest", "", "40402", "belongs to another schema")
	r.want("GET /schemas/guids/"+hashOf(`"string"`, nil).String(), "", `\"string\"`)
	r.want("GET /schemas/ids/7/subjects", "", `["amount","spelled"]`)
	r.want("DELETE /subjects/amount", "", "42205", "version 1 of subject name has its id 7")

	r.want("POST /subjects/name/versions", body(`"string"`), `"version":2,"id":8`)
	r.want("DELETE /subjects/name/versions/1", "", "200")
	r.compact()
	r.want("GET /schemas/ids/7/schema", "", `200 "int"`)
	r.want("DELETE /subjects/name/versions/1?permanent=true", "", "200")
	r.wantTroubles()
	r.want("DELETE /subjects/amount", "", "200")
}
