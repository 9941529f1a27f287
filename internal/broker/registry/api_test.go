package registry

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/schema"
)

func TestASchemaHasOneIDInAllSpellingsAndSubjects(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(`"string"`), `"version":1,"id":1,`)
	r.want(addToOrders, "\uFEFF"+body("{\r\n \"type\": \"string\" }"), `"version":1,"id":1,`)
	if len(r.log) != 1 {
		t.Errorf("the same schema was written %d times", len(r.log))
	}
	r.want("POST /subjects/a%2Fb/versions/", body(`{"type":"string"}`), `"subject":"a/b","version":1,"id":1,`)
	r.want("POST /subjects/:.:other/versions", body(`"long"`), `"subject":"other","version":1,"id":2,`)
	r.want("GET /subjects?subjectPrefix=:*:", "", `200 ["a/b","orders-value","other"]`)
	r.want("GET //subjects?subjectPrefix=o&offset=1&limit=5", "", `200 ["other"]`)
	r.want("GET /schemas/ids/1/versions", "", `[{"subject":"a/b","version":1},{"subject":"orders-value","version":1}]`)
	r.want("GET /schemas/ids/1/subjects", "", `["a/b","orders-value"]`)
	r.want("GET /schemas/ids/2/schema", "", `200 "long"`)
	r.want("GET /schemas/ids/1?fetchMaxId=true", "", `"maxId":2`)
	r.want("POST /subjects/other", body(`{"type":"long"}`), `"version":1,"id":2,`)
	r.want("POST /subjects/other", body(`"int"`), "404", "40403")
	// This is `printf '"string"' | md5sum`.
	r.want("GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d", "", `"schema":"\"string\""`)
	r.want("GET /schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d/ids", "", `[{"context":".","id":1}]`)
}

func TestEachLevelComparesWithItsVersions(t *testing.T) {
	// Version 1 needs a and b, and version 2 lacks both.
	candidates := map[string]string{
		"needs a new field": order(required("c")),
		"needs a":           order(required("a"), optional("c")),
		"has b as a text":   order(`"name":"b","type":"string","default":""`),
		"has an option":     order(optional("c")),
	}
	for level, want := range map[string][]string{
		"NONE":                {"has an option", "has b as a text", "needs a", "needs a new field"},
		"BACKWARD":            {"has an option", "has b as a text"},
		"BACKWARD_TRANSITIVE": {"has an option"},
		"FORWARD":             {"has an option", "has b as a text", "needs a", "needs a new field"},
		"FORWARD_TRANSITIVE":  nil,
		"FULL":                {"has an option", "has b as a text"},
		"FULL_TRANSITIVE":     nil,
	} {
		var accepted []string
		for name, text := range candidates {
			r := newRig(t)
			r.want(addToOrders, body(order(required("a"), required("b"))), "200")
			r.want(addToOrders, body(order()), "200")
			r.want("PUT /config/orders-value", `{"compatibility":"`+strings.ToLower(level)+`"}`, level)
			verdict := r.send("POST /compatibility/subjects/orders-value/versions", body(text))
			isAdded := r.send(addToOrders, body(text)).Status == http.StatusOK
			if string(verdict.Body) != fmt.Sprintf(`{"is_compatible":%t}`, isAdded) {
				t.Errorf("%s, %s: added: %t, but %s", level, name, isAdded, verdict.Body)
			}
			if isAdded {
				accepted = append(accepted, name)
			}
		}
		if slices.Sort(accepted); !slices.Equal(accepted, want) {
			t.Errorf("%s accepts %q, want %q", level, accepted, want)
		}
	}
}

func TestARefusalNamesEachFieldAndBothSchemas(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(order(required("a"), required("b"))), "200")
	next := body(order(`"name":"a","type":"string"`, required("c")))
	r.want(addToOrders, next, "409", "Order.a: ", "Order.c: ", "version 1", "the new schema", "BACKWARD")
	r.want("PUT /config", `{"compatibility":"FULL"}`, "200")
	r.want("POST /compatibility/subjects/orders-value/versions/latest?verbose=True", next, `"is_compatible":false`, "Order.b: ")
	r.want("POST /compatibility/subjects/new/versions/latest?verbose=true", next, `{"is_compatible":true,"messages":[]}`)
	r.want("POST /compatibility/subjects/new/versions/1", next, "40401")
	r.want(addToOrders, body(`{}`, `"schemaType":"JSON"`), "409", "has the type JSON")
}

func TestBadInputGetsItsReasonAndChangesNothing(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), "200")
	for _, c := range []struct{ request, body, code, reason string }{
		{addToOrders, "", "400", "not JSON"},
		{addToOrders, `{"schema":"x",}`, "400", "at byte 15"},
		{addToOrders, `{"schema":{"type":"string"}}`, "422", "the schema as a string"},
		{addToOrders, `[]`, "422", "must be an object"},
		{addToOrders, order(), "42201", "missing or empty"},
		{addToOrders, body("{\n\"type\": }"), "42201", "line 2"},
		{addToOrders, body(`"string"`, `"schemaType":"XML"`), "42201", "AVRO, PROTOBUF or JSON"},
		{addToOrders, body(strings.Repeat(" ", schema.MaxBytes) + `"int"`), "42209", "limit"},
		{addToOrders, body(strings.Repeat("[", 100_000)), "42201", "brackets are open"},
		{addToOrders, body(order(moneyField)), "42201", "Money"},
		{addToOrders, body(order(moneyField), `"references":[{"name":"Money","subject":"money","version":2}]`), "42201", "version 2"},
		{addToOrders, body(`{}`, usesMoney, `"schemaType":"JSON"`), "42201", "has the type AVRO"},
		{addToOrders, body(`"int"`, `"id":7`), "42205", "IMPORT"},
		{addToOrders, body(`"int"`, `"version":7`), "42201", "is 1, not 7"},
		{addToOrders, body(`"int"`, `"metadata":{"properties":{"owner":"x"}}`), "42205", "metadata"},
		{addToOrders, body(`"int"`, `"ruleSet":{"domainRules":[{"name":"x"}]}`), "42205", "rule sets"},
		{"POST /subjects/:.eu:orders/versions", body(`"int"`), "42205", "contexts"},
		{"POST /subjects/a%0Ab/versions", body(`"int"`), "42208", "control characters"},
		{"POST /subjects/50%/versions", body(`"int"`), "42208", "%25"},
		{"GET /contexts/eu/subjects", "", "42205", "contexts"},
		{"GET /exporters", "", "42205", "exporters"},
		{"GET /dek-registry/v1/keks", "", "42205", "encryption keys"},
		{"GET /associations/resources/-/orders", "", "40401", "no association"},
		{"PUT /subjects", "", "405", "GET"},
		{"GET /subjects/money/versions/first", "", "42202", "latest"},
		{"GET /subjects/money/versions/2", "", "40402", "Version 2"},
		{"GET /subjects/none/versions/latest", "", "40401", "none"},
		{"GET /schemas/ids/4294967297", "", "40403", "not found"},
		{"GET /schemas/guids/x", "", "40403", "not found"},
		{"PUT /config", `{"compatibility":"SOME"}`, "42203", "FULL_TRANSITIVE"},
		{"PUT /config", `{"compatibility":"FULL","compatibilityPolicy":"LENIENT"}`, "42205", "compatibilityPolicy=LENIENT"},
		{"PUT /config/money", `{"alias":"other"}`, "42205", "alias"},
		{"GET /config/money", "", "40408", "global"},
		{"PUT /mode", `{"mode":"FORWARD"}`, "42204", "READONLY"},
		{"DELETE /subjects/money?permanent=true", "", "40405", "first"},
		{"DELETE /subjects/money/versions/1?permanent=true", "", "40407", "first"},
	} {
		r.want(c.request, c.body, `"error_code":`+c.code+",", c.reason)
	}
	if len(r.log) != 1 {
		t.Errorf("the log has %d records", len(r.log))
	}
	r.want(addToOrders, body(`"int"`, `"metadata":{"tags":{}}`, `"ruleSet":null`, `"id":-1`, `"references":[]`), "200")
}

func TestAComparisonEndsWithItsContext(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(order()), "200")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	q := klammapi.RegistryRequest{Method: "POST", URI: "/subjects/orders-value/versions", Body: []byte(body(order(optional("a"))))}
	if out := r.state.Handle(ctx, q, r.caller()); out.Change != nil || out.Response.Status != http.StatusServiceUnavailable {
		t.Errorf("got %+v", out)
	}
}

func TestProtobufIsTheSameAsTextAndAsADescriptor(t *testing.T) {
	const kind = `"schemaType":"PROTOBUF"`
	r := newRig(t)
	r.want("POST /subjects/money.proto/versions", body(`syntax = "proto3"; message Money { int64 cents = 1; }`, kind), `"id":1`)
	uses := `"references":[{"name":"money.proto","subject":"money.proto","version":-1}]`
	r.want(addToOrders, body(`syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }`, kind, uses),
		`"id":2`, `"subject":"money.proto","version":1}`)
	descriptor := r.send("GET /schemas/ids/2/schema?format=serialized", "").Body
	r.want("POST /subjects/other/versions", body(string(descriptor), kind, uses), `"id":2`, "message Order")
}

func TestSettingsFallBackToTheGlobalOnes(t *testing.T) {
	r := newRig(t)
	r.want("GET /config", "", `{"compatibilityLevel":"BACKWARD"}`)
	r.want("PUT /config", `{"compatibility":"FULL"}`, `{"compatibility":"FULL"}`)
	r.want("GET /config/a?defaultToGlobal=true", "", "FULL")
	r.want("PUT /config/a", `{"compatibility":"NONE"}`, "200")
	r.want("PUT /config/a", `{"compatibility":"NONE"}`, "200")
	r.want("PUT /config/a", `{"normalize":true}`, "200")
	r.want("GET /config/a", "", `{"compatibilityLevel":"NONE","normalize":true}`)
	r.want("POST /subjects/a/versions", body(`{"type":"object","title":"A"}`, `"schemaType":"JSON"`), `{\"title\":\"A\",\"type\"`)
	r.want("DELETE /config/a", "", "NONE")
	r.want("DELETE /config/a", "", "40401")
	r.want("DELETE /config", "", "FULL")
	if r.compact(); len(r.log) != 1 {
		t.Errorf("the log still has %q", r.log)
	}
}

func TestReadOnlyStillFindsKnownSchemas(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(`"int"`), "200")
	r.want("PUT /mode", `{"mode":"READONLY"}`, "200")
	r.want(addToOrders, body(`"int"`), `"id":1`)
	r.want(addToOrders, body(`"long"`), "42205", "READONLY")
	r.want("DELETE /subjects/orders-value", "", "42205")
	r.want("PUT /config", `{"compatibility":"NONE"}`, "42205")
	r.want("PUT /mode/orders-value", `{"mode":"READWRITE"}`, "200")
	r.want(addToOrders, body(`"long"`), `"id":2`)
}

func TestAnImportKeepsIDsAndNeverGivesOneTwice(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/first/versions", body(`"int"`), `"id":1`)
	r.want("PUT /mode", `{"mode":"IMPORT"}`, "42205", "force")
	r.want("PUT /mode?force=true", `{"mode":"IMPORT"}`, "200")
	r.want(addToOrders, body(`"long"`), "42205", "needs an id")
	r.want(addToOrders, body(`"long"`, `"id":1`), "42205", "another schema")
	for range 2 {
		r.want(addToOrders, body(`{"type": "long"}`, `"id":17`, `"version":3`), `"version":3,"id":17`, `{\"type\": \"long\"}`)
	}
	r.want(addToOrders, body(`"string"`, `"id":18`, `"version":3`), "42205", "is 17")
	r.want(addToOrders, body(`{"type":"int"}`, `"id":1`, `"version":1`), `"version":1,"id":1`)
	r.want("DELETE /mode", "", "200")
	r.want("GET /subjects/orders-value/versions", "", "[1,3]")
	r.want(addToOrders, body(`"long"`), `"version":3,"id":17`)
	r.want(addToOrders, body(`"double"`), `"version":4,"id":18`)
}
