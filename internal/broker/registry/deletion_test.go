package registry

import "testing"

func TestASoftDeletionKeepsTheIDAndAPermanentOneDoesNot(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(`"int"`), `"id":1`)
	r.want(addToOrders, body(`"long"`), `"id":2`)
	r.want("DELETE /subjects/orders-value/versions/latest", "", "200 2")
	r.want("DELETE /subjects/orders-value/versions/2", "", "40406")
	r.want("GET /subjects/orders-value/versions/latest", "", `"version":1`)
	r.want("DELETE /subjects/orders-value", "", "200 [1]")
	r.want("DELETE /subjects/orders-value", "", "40404")
	r.want("GET /subjects", "", "[]")
	r.want("GET /subjects?deletedOnly=true", "", `["orders-value"]`)
	r.want("GET /subjects/orders-value/versions?deleted=true", "", "[1,2]")
	r.want("GET /subjects/orders-value/versions/2?deleted=true", "", `"deleted":true`)
	r.want("GET /schemas/ids/2", "", "200")
	r.want(addToOrders, body(`"long"`), `"version":3,"id":2`)
	r.want("DELETE /subjects/orders-value", "", "[3]")
	r.want("DELETE /subjects/orders-value?permanent=true", "", "[1,2,3]")
	r.want("GET /schemas/ids/2", "", "40403")
	if r.compact(); r.state.Stats() != (Stats{}) {
		t.Errorf("left over: %+v", r.state.Stats())
	}
	r.want(addToOrders, body(`"int"`), `"version":1,"id":3`)
}

func TestAReferenceStaysAsLongAsAnIDNeedsIt(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), "200")
	r.want(addToOrders, body(order(moneyField), usesMoney), "200")
	r.want("GET /subjects/money/versions/1/referencedby", "", "[2]")
	r.want("DELETE /subjects/money", "", "42206", "version 1 of subject orders-value")
	r.want("DELETE /subjects/orders-value", "", "200")
	r.want("GET /subjects/money/versions/1/referencedby", "", "[]")
	r.want("DELETE /subjects/money", "", "200")
	r.want("DELETE /subjects/money?permanent=true", "", "42206", "permanently first")
	r.want("DELETE /subjects/orders-value?permanent=true", "", "200")
	r.want("DELETE /subjects/money?permanent=true", "", "200")

	r.undo("orders-value", "42205", "without its reference")
	r.want("POST /subjects/money/versions", body(`{"type":"enum","name":"Money","symbols":["EUR"]}`), `"version":1`)
	r.undo("orders-value", "42205", "without its reference")
	r.want("GET /schemas/ids/2", "", "40403")
}

func TestAnUndoBringsBackWhatWasDeletedAndNoMore(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(order(optional("a"))), `"id":1`)
	r.want(addToOrders, body(order(optional("mistake"))), `"id":2`)
	r.want("PUT /config/orders-value", `{"compatibility":"FULL"}`, "200")
	r.want("DELETE /subjects/orders-value/versions/2", "", "200")
	earlier := r.deletions["orders-value"]
	r.deletions["orders-value"] = []byte("\n{\"version\":1,\"id\":1,\"rec") // a deletion that was saved in part
	r.want("DELETE /subjects/orders-value", "", "200")
	r.want("DELETE /subjects/orders-value?permanent=true", "", "200")
	r.want("GET /config/orders-value", "", "40408")
	r.check("undo", r.state.Restore("orders-value", earlier).Response, []string{"42205", "Undo that first"})
	r.compact()

	r.undo("orders-value", "200", `version 1 of subject orders-value, with the id 1"`, "with the id 2, as a deleted version")
	r.want("GET /subjects/orders-value/versions", "", "[1]")
	r.want("GET /schemas/ids/2", "", "mistake")
	r.want("GET /config/orders-value", "", "FULL")
	written := len(r.log)
	if r.undo("orders-value", "200"); len(r.log) != written {
		t.Errorf("a second undo has written %q", r.log[written:])
	}
}

func TestAnUndoLeavesASubjectThatWasUsedAgain(t *testing.T) {
	r := newRig(t)
	r.want(addToOrders, body(`"int"`), `"id":1`)
	r.want(addToOrders, body(`"long"`), `"id":2`)
	r.want("DELETE /subjects/orders-value", "", "200")
	r.want("DELETE /subjects/orders-value?permanent=true", "", "200")
	r.want(addToOrders, body(`"string"`), `"version":1,"id":3`)
	for range 2 {
		r.undo("orders-value", "200", "same numbers")
		r.want("GET /subjects/orders-value/versions?deleted=true", "", "[1,2,3]")
	}
	r.want("GET /subjects/orders-value/versions/latest", "", `"version":1,"id":3`)
	r.want("GET /schemas/ids/1/schema", "", `"int"`)
	r.want("GET /schemas/ids/2/schema", "", `"long"`)
}
