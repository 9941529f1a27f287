package tools_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"klamm/internal/testkit/testbroker"
)

func TestAShareGroupShowsItsDeliveriesAndSettings(t *testing.T) {
	s := testbroker.NewCluster(t)
	s.Settings = testbroker.QuickShareGroups()
	s.Start(1)
	s.ToolPrints("configs --alter --group g --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=2,"+
		"share.record.lock.duration.ms=60000", "Completed")
	s.Create("rejected", []int32{1})
	s.AcknowledgeAll("rejected", kgo.AckReject)
	r := s.Brokers[1]
	r.AwaitOutput(t, "group show g", `MEMBER IN-FLIGHT REDELIVERED ARCHIVED rejected 0 3 3 0 .*\) 0 0 3$`)

	s.Start(2) // it leads, but does not coordinate
	s.Create("released", []int32{2})
	s.AcknowledgeAll("released", kgo.AckRelease)
	s.Create("held", []int32{2})
	testbroker.PollRecords(t, r.Client(t, kgo.ShareGroup("g"), kgo.ConsumeTopics("held")), 3)
	r.AwaitOutput(t, "group show g", `share.delivery.count.limit=2.* held 0 .*\) 3 0 0 rejected .* released .*\) 0 3 3$`)
	r.AwaitOutput(t, "group show g -o json", `"deliveries": { "inFlight": 3, "redelivered": 3, "archived": 6 }`)
	r.AwaitPage(t, "/groups/g", "<dt>Archived</dt><dd>6</dd>")
	r.AwaitPage(t, "/groups/g", "share.delivery.count.limit")

	s.Stop(2)
	r.AwaitOutput(t, "group show g", `released 0 .* - - -$`)
	r.AwaitPage(t, "/groups/g", "<dt>In flight</dt><dd>unknown</dd>")
}
