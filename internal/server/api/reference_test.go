package api

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/protocol/wire"
	"klamm/internal/testkit/manual"
)

func TestGeneratedRequests(t *testing.T) {
	inBubble(t, nil, func(b *testBroker) { manual.Check(b.t, "reference/requests.md", requestTables(b.h)) })
}

func requestTables(h *Handlers) string {
	onZooKeeper := Deps{Table: wire.NewAPITable(), Config: h.d.Config, LikeKafka39: true}
	for _, a := range h.apis() {
		onZooKeeper.serve(a)
	}
	all := wire.Features{OffersWithheld: true, Offers: wire.ConsumerGroups | wire.ShareGroups | wire.StreamsGroups | wire.ClientMetrics}
	var b strings.Builder
	for i, onAll := range []bool{true, false} {
		fmt.Fprintf(&b, "\n## %s\n\n", []string{"On all listeners", "Only between brokers"}[i])
		b.WriteString("| key | request | on etcd | on ZooKeeper | beside Kafka's brokers |\n|--:|---|---|---|---|\n")
		for _, a := range h.d.Table.Offered(true, all) {
			if onAll == (a.Scope == wire.AllListeners) {
				fmt.Fprintf(&b, "| %d | %s | %s | %s | %s |\n", a.Key, wire.APIName(a.Key), versionsOf(a.Key, h.d.Table, all),
					versionsOf(a.Key, onZooKeeper.Table, all), versionsOf(a.Key, onZooKeeper.Table, wire.Features{}))
			}
		}
	}
	return b.String()
}

func versionsOf(key int16, table *wire.APITable, features wire.Features) string {
	for _, a := range table.Offered(true, features) {
		switch {
		case a.Key != key:
		case a.Min == a.Max:
			return fmt.Sprint(a.Min)
		default:
			return fmt.Sprint(a.Min, " to ", a.Max)
		}
	}
	return "none"
}
