package tools_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"klamm/internal/schema"
	"klamm/internal/testkit/testbroker"
)

// avroOfSize returns a schema of at most so many bytes, whose doc repeats a text.
func avroOfSize(size int, text string) string {
	const form = `{"type":"record","name":"Order","doc":"%s","fields":[{"name":"total","type":"long"}]}`
	return fmt.Sprintf(form, strings.Repeat(text, (size-len(form)+len("%s"))/len(text)))
}

func TestTheLargestSchemaPassesEachCommandAtEachBroker(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = map[string]string{"schema.registry.listen": "127.0.0.1:0"}
	c.Start(1, 2, 3)
	// JSON writes these in one, two and six times their bytes. Two of the brokers do not lead _schemas.
	for i, text := range []string{"x", `\"`, "<"} {
		r, topic := c.Brokers[int32(i+1)], fmt.Sprint("orders", i)
		u, subject := userOf(t, r.Addr), topic+"-value"
		u.run("topic create "+topic, 0)
		u.with(avroOfSize(schema.MaxBytes, text)).run("schema add "+subject+" - --type avro", 0, "Added version 1")
		shown, _ := u.run("schema show "+subject, 0)
		u.with(shown).run("schema add "+subject+" - --type avro", 0, "has this schema already")
		u.with(`{"total":4711}`).run("produce "+topic, 0)
		u.prints("consume "+topic, `{"total":4711}`+"\n")
		b := r.Browser(t)
		b.Shows(b.Get("/topics/"+topic), "4711")
		b.Shows(b.Get("/schemas/"+subject), "Avro")
	}
}

func TestASchemaAboveTheLimitIsRefusedWithIt(t *testing.T) {
	t.Parallel()
	_, u := startWithRegistry(t)
	for size, limit := range map[int]string{schema.MaxBytes + 1: "limit is 1048576", 5 << 20: "at most 1 MiB"} {
		u.with(avroOfSize(size, "x")).run("schema add orders-value - --type avro", 1, limit)
	}
}

func TestTheConsoleTakesTheLargestRecordAndNamesItsLimit(t *testing.T) {
	t.Parallel()
	r, u := startWithRegistry(t)
	u.run("topic create orders", 0)
	b := r.Browser(t)
	b.Shows(b.Change("/topics/orders/record", "value", strings.Repeat(`"`, 1_000_000)), "Written to partition")
	b.Shows(b.Post("/topics/orders/record", url.Values{"value": {strings.Repeat("x", 4<<20)}}), "more than 4 MiB")
}
