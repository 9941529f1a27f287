package finding

import (
	"fmt"
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestADenialOffersWhatTheApplicationWillNeedNext(t *testing.T) {
	const (
		uuid    = "77391d78-5f3a-4c1e-9b0d-2a6e8c4f1b37"
		streams = "For the group, internal topics and transactions of Kafka Streams: klamm user grant User:a --streams "
		connect = "For the groups, internal topics and transactions of Kafka Connect: klamm user grant User:a --connect "
		allow   = "klamm acl allow User:a "
		alone   = "|For this name alone: " + allow
	)
	for _, c := range []struct{ clientID, groups, denied, want string }{
		{"totals2-" + uuid + "-StreamThread-1-consumer", "", "read group totals2", streams + "totals2"},
		{"own-StreamThread-1-producer", "", "write transactional-id totals-2-" + uuid + "-1", streams + "totals-2"},
		{"own-admin", "totals totals-eu", "create topic totals-eu-by-item-repartition", streams + "totals-eu"},
		{"own-admin", "totals totals-eu", "delete topic totals-by-item-repartition", streams + "totals"},
		{"totals-" + uuid + "-StreamThread-1-producer", "", "write topic totals-store-changelog", streams + "totals"},
		{"own-admin", "totals", "create topic totals2-store-changelog", allow + "create topic totals2-store-changelog"},
		{"own-StreamThread-1-consumer", "totals", "read topic orders", allow + "read topic orders"},

		{"connect-cluster-shared-admin", "", "create topic connect-offsets", connect + "connect-cluster"},
		{"etl2-shared-admin", "", "create topic etl2-offsets", connect + "etl2"},
		{"etl2-configs-leader", "", "write transactional-id connect-cluster-etl2", connect + "etl2"},
		{"etl-shared-admin", "etl", "create topic positions", allow + "create topic positions"},
		{"billing-offsets", "", "read group billing", allow + "read group billing"},
		{"connector-producer-shop-0", "etl", "write transactional-id etl-shop-0", connect + "etl"},
		{"connector-producer-shop-0", "", "write topic pay.db.public.orders",
			"For the topics of all tables of this connector: klamm user grant User:a --producer 'pay.db.*'"},

		{"x", "", "read group console-consumer-4711", allow + "read group 'console-consumer-*'" + alone +
			"read group console-consumer-4711"},
		{"x", "", "write transactional-id tx2-" + uuid, allow + "write transactional-id 'tx2-*'" + alone +
			"write transactional-id tx2-" + uuid},
		{"x", "", "read group web-7d9f8b6c5d-x2k4q", allow + "read group 'web-*'" + alone + "read group web-7d9f8b6c5d-x2k4q"},
		{"x", "", "write topic logs-2027.01.09", allow + "write topic 'logs-*'" + alone + "write topic logs-2027.01.09"},
		{"x", "", "write topic orders-2", allow + "write topic orders-2"},
		{"x", "", "read group billing2", allow + "read group billing2"},
		{"x", "", "read group " + uuid, "If the name is generated, give it a fixed prefix in the client, and allow that.|" +
			allow + "read group " + uuid},
	} {
		words := strings.Fields(c.denied)
		denied := klammapi.ClientReport{ClientKey: klammapi.ClientKey{Principal: "User:a", ID: klammapi.ClientPattern(c.clientID)},
			Symptoms: []klammapi.Symptom{{Count: 1, SymptomKey: klammapi.SymptomKey{Kind: klammapi.Denied, Operation: words[0],
				Resource: words[1], Subject: words[2]}}}}
		member := klammapi.ClientReport{ClientKey: klammapi.ClientKey{Principal: "User:a", ID: "member"}}
		member.Groups = strings.Fields(c.groups)
		stranger := klammapi.ClientReport{ClientKey: klammapi.ClientKey{Principal: "User:b"}}
		stranger.Groups = []string{"totals2"}
		var got []string
		for _, step := range JudgeClients(ClientFacts{Reports: reportsOf(denied, member, stranger)}).Clients[0].Problems[0].Next {
			got = append(got, fmt.Sprint(step))
		}
		if got := strings.Join(got, "|"); got != c.want {
			t.Errorf("%s is denied %s:\n got %s\nwant %s", c.clientID, c.denied, got, c.want)
		}
	}
}

func TestASourceConnectorThatWaitsForItsTopicIsToldToCreateThem(t *testing.T) {
	r := symptomOf(klammapi.TopicMissing, "shop.public.orders", missingFor)
	r.ID, r.Connections = klammapi.ClientPattern("connector-producer-shop-0"), 1
	next := fmt.Sprint(JudgeClients(ClientFacts{Reports: reportsOf(r)}).Clients[0].Problems[0].Next)
	if !strings.Contains(next, "topic.creation.default.partitions") || !strings.Contains(next, "klamm topic create shop.") {
		t.Error(next)
	}
}
