package registry

import (
	"strings"
	"testing"

	"klamm/internal/security/acl"
)

func TestASubjectHasTheACLsOfItsTopic(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), `"id":1`)
	r.want("POST /subjects/money/versions", body(strings.Replace(money, "}", `,"doc":"secret"}`, 1)), `"id":2`)
	r.want(addToOrders, body(order(moneyField), usesMoney), `"id":3`)
	r.want("POST /subjects/pay-key/versions", body(`"int"`), `"id":4`)

	r.allows = only("READ orders")
	r.want("GET /subjects", "", `["orders-value"]`)
	r.want("GET /schemas/ids/3", "", "200")
	r.want("GET /subjects/money/versions/1", "", "200")
	r.want("POST /subjects/money/versions", body(money), `"id":1`)
	r.want(addToOrders, body(order(moneyField), usesMoney), `"id":3`)
	for _, request := range []string{"GET /subjects/money/versions/2", "GET /subjects/money/versions/latest",
		"GET /subjects/money/versions", "GET /subjects/none-value/versions/1",
		"GET /config/pay-key", "POST /subjects/pay-key", "POST /compatibility/subjects/pay-key/versions",
		"POST /compatibility/subjects/money/versions/1"} {
		r.want(request, body(`"int"`), "40301")
	}
	if r.denied != nil {
		t.Errorf("reads count as refused changes: %q", r.denied)
	}
	next := body(order(moneyField, optional("a")), usesMoney)
	for _, c := range []struct{ request, body, needs string }{
		{addToOrders, next, "WRITE orders"},
		{"POST /subjects/new/versions", body(`"int"`), "WRITE new"},
		{"PUT /config/orders-value", `{"compatibility":"NONE"}`, "AlterConfigs orders"},
		{"PUT /mode/orders-value", `{"mode":"READWRITE"}`, "AlterConfigs orders"},
		{"PUT /config", `{"compatibility":"NONE"}`, "AlterConfigs " + acl.ClusterName},
		{"DELETE /subjects/orders-value/versions/2", "", "DELETE orders"},
		{"DELETE /subjects/orders-value", "", "DELETE orders"},
	} {
		r.allows, r.denied = only("READ orders"), nil
		if r.want(c.request, c.body, "40301"); len(r.denied) != 1 {
			t.Errorf("%s: the audit gets %q", c.request, r.denied)
		}
		r.allows = only(c.needs)
		r.want(c.request, c.body, "200")
	}
	r.allows = only("WRITE pay")
	r.want("POST /subjects/pay-value/versions", body(order(moneyField), usesMoney), "42201", "ACLs")
}

func TestWhoeverMayReadARecordCanDecodeIt(t *testing.T) {
	r := newRig(t)
	r.want("POST /subjects/money/versions", body(money), `"id":1`)
	r.want(addToOrders, body(order(moneyField), usesMoney), `"id":2`)
	r.want("POST /subjects/pay-key/versions", body(`"int"`), `"id":3`)
	byID := []string{"GET /schemas/ids/2?subject=orders-dead-value", "GET /subjects/money/versions/1?deleted=true",
		"GET /schemas/ids/1", "GET /schemas/guids/" + r.state.contentOf(2).hash.String()}

	r.allows = only("READ orders-dead")
	for _, request := range byID {
		r.want(request, "", "200")
	}
	r.want("GET /subjects", "", "200 []")
	r.want("GET /schemas", "", "200 []")
	r.want("GET /schemas/ids/2/versions", "", "200 []")
	r.want("GET /subjects/orders-value/versions/1", "", "40301", "Describe on Topic orders.")

	r.allows = only("WRITE other")
	for _, request := range byID {
		r.want(request, "", "40301", "you need an ACL that allows")
	}
	r.allows = only("READ orders-dead", "DENY orders", "DENY money")
	for _, request := range byID {
		r.want(request, "", "40301")
	}
	r.want("GET /schemas/ids/2", "", "an ACL denies you Describe")
	r.want("GET /schemas/ids/3", "", "200")
}

func TestWhoeverMayWriteCanRegisterUnderTheNamesOfSerializers(t *testing.T) {
	const proto = `"schemaType":"PROTOBUF"`
	var (
		avroOrder = body(strings.Replace(order(), `"Order"`, `"shop.Order"`, 1))
		moneyFile = body(`syntax = "proto3"; package shop; message Money { message Part {} }`, proto)
		titled    = func(title string) string { return body(`{"title":"`+title+`"}`, `"schemaType":"JSON"`) }
	)
	for _, c := range []struct {
		subject, body string
		rules         registryACLs
		want          string
	}{
		{"orders-shop.Order", avroOrder, only("WRITE orders"), "200"},
		{"eu-orders-shop.Money.Part", moneyFile, only("WRITE eu-orders"), "200"},
		{"shop.Order", avroOrder, only("WRITE orders"), "200"},
		{"Order", titled("Order"), only("WRITE orders"), "200"},
		{"my-types%2Fmoney.proto", moneyFile, only("WRITE orders"), "200"},
		{"shop.Order", avroOrder, only("WRITE shop.Order"), "200"},

		{"orders-shop.Order", avroOrder, only("WRITE pay"),
			"Write on Topic orders-shop.Order. With TopicRecordNameStrategy, an ACL on topic orders is enough."},
		{"orders-shop.Order", avroOrder, only("READ orders"), "40301"},
		{"orders-shop.Order", avroOrder, only("WRITE orders", "DENY orders-shop.Order"), "40301"},
		{"orders-events", avroOrder, only("WRITE orders"), "Write on Topic orders-events."},
		{"orders-dead-value", titled("dead-value"), only("WRITE orders"), "Write on Topic orders-dead."},
		{"pay-value", titled("pay-value"), only("WRITE orders"), "Write on Topic pay."},
		{"shop.Order", avroOrder, only("READ orders"), "Write on Topic shop.Order."},
		{"shop.Order", avroOrder, only("WRITE orders", "OTHERS shop.Order"), "Write on Topic shop.Order."},
		{"money", avroOrder, only("WRITE orders"), "Write on Topic money."},
		{"money.proto", avroOrder, only("WRITE orders"), "Write on Topic money.proto."},
		{"named", titled("named"), only("WRITE orders"), "Write on Topic named."}, // its latest version has another name
	} {
		r := newRig(t)
		r.want("POST /subjects/named/versions", titled("Other"), "200")
		r.allows = c.rules
		if r.want("POST /subjects/"+c.subject+"/versions", c.body, c.want); c.want != "200" {
			continue
		}
		r.want("POST /subjects/"+c.subject, c.body, `"version":1`)
		r.want("GET /subjects/"+c.subject+"/versions/latest", "", `"version":1`)
		r.want("DELETE /subjects/"+c.subject, "", "40301")
		r.want("PUT /config/"+c.subject, `{"compatibility":"NONE"}`, "40301")
	}
}
