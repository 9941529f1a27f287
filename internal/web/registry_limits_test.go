package web_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"klamm/internal/protocol/cluster"
	"klamm/internal/testkit/testbroker"
)

func TestRequestsOfTheRegistryWaitForMemory(t *testing.T) {
	c := testbroker.NewCluster(t)
	c.Settings = testbroker.Settings(withRegistry, map[string]string{"klamm.client.memory.max": fmt.Sprint(16 << 20)})
	c.Start(1)
	large := func(n int) string {
		return schemaBody(fmt.Sprintf(`{"type":"fixed","name":"F","doc":"%s","size":%d}`, strings.Repeat(`\"`, 450_000), n))
	}
	for n := range 2 {
		caller{TB: t, url: c.First().Registry}.want(fmt.Sprint("POST /subjects/s", n, "/versions"), large(n), "200")
	}
	c.Start(2)
	c.Move(cluster.SchemasTopic, 1)
	// Each of these needs about a third of the memory.
	var clients sync.WaitGroup
	for _, b := range c.Brokers {
		api := caller{TB: t, url: b.Registry}
		for range 6 {
			clients.Go(func() { b.Command(t, "", "schema list", 0) })
			clients.Go(func() { api.want("GET /schemas", "", `"size\":1}"}]`) })
			clients.Go(func() { api.want("POST /subjects/s0/versions", large(0), `"id":1`) })
		}
		padded := large(0) + strings.Repeat(" ", 4<<20-len(large(0)))
		clients.Go(func() { api.want("POST /subjects/s0/versions", padded, `"id":1`) })
	}
	clients.Wait()
}

func TestTheDoctorNamesWhatAnotherRegistryHasLeft(t *testing.T) {
	c := testbroker.NewQuickCluster(t, 1)
	c.Check(testbroker.CreateTopic(t, c.Admin(), cluster.SchemasTopic, map[string]*string{"cleanup.policy": new("compact")}))
	c.First().Command(t, `{"keytype":"SCHEMA","subject":"a","version":1}|{"id":7,"schema":"\"int\""}
{"keytype":"SCHEMA","subject":"b","version":1}|{"id":7,"schema":"\"string\""}
{"keytype":"SCHEMA","subject":"c","version":1}|{"id":8,"schema":"{\"type\":\"record\"}"}
{"keytype":"CONFIG","subject":null}|{"compatibilityPolicy":"LENIENT"}
{"keytype":"LATER"}|{}`, "produce _schemas -K | --raw", 0)
	c.Settings["schema.registry.listen"] = "127.0.0.1:0"
	c.Start(2)
	c.First().AwaitPage(t, "/api/v1/findings", "schemas-unusable", "4 records that another registry wrote",
		"its id 7 belongs to another schema",
		"version 1 of subject c", "compatibilityPolicy=LENIENT", "does not know the key type")
}
