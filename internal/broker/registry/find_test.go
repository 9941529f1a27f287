package registry

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

const protobuf = `"schemaType":"PROTOBUF"`

func TestAGeneratedAvroClassFindsItsSchemaWithReferences(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), `"id":1`)
	r.want(addToOrders, body(order(moneyField), usesMoney), `"id":2`)
	class := body(order(`"name":"total","type":` + money))
	r.want("POST /subjects/orders-value", class, `"version":1,"id":2`)
	r.want(addToOrders, class, `"version":1,"id":2`)
	r.want("GET /schemas/ids/2/schema?format=resolved", "", "200 "+order(`"name":"total","type":`+money))

	r.want("POST /subjects/whole/versions", class, `"id":3`)
	r.want("POST /subjects/whole", body(order(moneyField), usesMoney), `"id":3`)
}

func TestAnIDHasThePositionsThatItsClientWrites(t *testing.T) {
	const (
		file     = `syntax = "proto3"; message Order { map<string, string> labels = 1; message Line {} }`
		fromJava = `syntax = "proto3"; message Order { repeated .Order.LabelsEntry labels = 1;
			message LabelsEntry { option map_entry = true; string key = 1; string value = 2; } message Line {} }`
	)
	r := newRig(t)
	r.want(addToOrders, body(file, protobuf), `"id":1`)
	r.want("POST /subjects/orders-value", body(fromJava, protobuf), `"id":1`)
	r.want(addToOrders+"?normalize=true", body(fromJava, protobuf), `"id":1`)
	r.want("POST /subjects/other/versions", body(string(r.send("GET /schemas/ids/1/schema?format=serialized", "").Body), protobuf),
		`"id":1`)

	r.want("PUT /config", `{"compatibility":"FULL_TRANSITIVE","normalize":true}`, "200")
	r.want(addToOrders, body(fromJava, protobuf), `"version":2,"id":2`, "message LabelsEntryPlaceholder")
	r.want("POST /subjects/orders-value", body(fromJava, protobuf), `"id":2`)
	r.want("POST /subjects/orders-value", body(file, protobuf), `"id":1`)
	for _, r.agent = range []string{"javascript/1.10.1", "axios/1.7.3"} {
		r.want(addToOrders, body(fromJava, protobuf), `"id":1`)
	}
}

func TestARepeatedReferenceCountsOnce(t *testing.T) {
	const ref = `{"name":"Money","subject":"money","version":1}`
	twice := body(order(moneyField), `"references":[`+ref+","+ref+"]")
	r := newRig(t)
	r.write(versionKey("money", 1), body(money, `"id":1`), versionKey("old", 1), `{"id":2,`+twice[1:])
	r.want("POST /subjects/old/versions", twice, `"version":1,"id":2`)
	r.want(addToOrders, body(order(moneyField), usesMoney), `"id":3`)
	r.want("POST /subjects/new/versions", twice, `"id":3`)
}

func TestAStoredNumberIsServedAsJavaReadsIt(t *testing.T) {
	r := newRig(t)
	r.write(versionKey("a", 1), body(`message M { optional double a = 1 [default = 1e+06]; }`, `"id":1`, protobuf))
	r.want("GET /schemas/ids/1", "", "default = 1e06")
}

func TestAStoredSchemaIsParsedOnceAndALookupNeedsNoCheck(t *testing.T) {
	file := func(n int) string {
		return body(fmt.Sprintf(`syntax = "proto3"; message Order { int32 a%d = %d; }`, n, n), protobuf)
	}
	r := newRig(t)
	r.want("PUT /config", `{"compatibility":"FULL_TRANSITIVE"}`, "200")
	for n := 1; n <= 5; n++ {
		r.want(addToOrders, file(n), "200")
	}
	requests := func() {
		r.want("GET /schemas/ids/5?format=serialized", "", "200")
		r.want("POST /subjects/orders-value", file(2), `"id":2`)
		r.want(addToOrders, file(5), `"id":5`)
	}
	r.turns = [2]int{}
	if requests(); r.turns != [2]int{Lookup: 1} {
		t.Errorf("the turns for the only version that was not parsed: %v", r.turns)
	}
	r.turns = [2]int{}
	if requests(); r.turns != [2]int{} {
		t.Errorf("the turns for the same requests: %v", r.turns)
	}
}

func TestThePiecesOfAListAreTheWholeList(t *testing.T) {
	r := newRig(t)
	for i := range 30 {
		doc := strings.Repeat("x", pieceBytes/(1+i%4))
		r.write(versionKey(fmt.Sprint("s,", i/3), 1+i%3), body(`{"type":"int","doc":"`+doc+`"}`, fmt.Sprintf(`"id":%d`, 1+i)))
	}
	for _, uri := range []string{"/schemas", "/schemas?offset=4&limit=11", "/schemas?latestOnly=true&offset=1",
		"/schemas?subjectPrefix=s,3"} {
		from, pieces := r.caller(), []string{}
		from.TakesPieces = true
		for next := uri; next != ""; {
			resp := r.state.Handle(t.Context(), klammapi.RegistryRequest{Method: http.MethodGet, URI: next}, from).Response
			pieces, next = append(pieces, string(resp.Body)), resp.Rest
		}
		if whole := r.send("GET "+uri, "").Body; strings.Join(pieces, "") != string(whole) || len(pieces) < 2 || !json.Valid(whole) {
			t.Errorf("%s: %d pieces differ from the whole", uri, len(pieces))
		}
	}
}

func TestALargeResponseIsNotBuiltWithoutRoom(t *testing.T) {
	r := newRig(t)
	for i := range 100 {
		r.want(fmt.Sprintf("POST /subjects/%s%d/versions", strings.Repeat("s", 50), i),
			body(order(required("a")+`,"doc":"`+strings.Repeat(`\"é`, 1000+i)+`"`)), "200")
	}
	for _, uri := range []string{"/schemas", "/subjects", "/schemas/ids/1"} {
		from, q := r.caller(), klammapi.RegistryRequest{Method: http.MethodGet, URI: uri}
		from.Room = 1000
		first := r.state.Handle(t.Context(), q, from)
		from.Room = first.Needs
		size := len(r.state.Handle(t.Context(), q, from).Response.Body)
		if first.Response.Body != nil || size > first.Needs+len("[]") || size < first.Needs*9/10 {
			t.Errorf("%s needs %d bytes, and has %d", uri, first.Needs, size)
		}
	}
}
