package console

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/klammapi/finding"
)

func TestATopicWithoutALeaderStandsOut(t *testing.T) {
	orders := klammapi.Topic{Name: "orders", Problems: &klammapi.Problems{NoLeader: 1}}
	all := linked([]finding.Finding{{Code: "no-leader", What: "1 partition cannot be read or written."}})
	nameOffline(all, klammapi.TopicSelection{Topics: []klammapi.Topic{orders}, Matches: 1})
	if f := all[0]; f.What != "1 partition cannot be read or written, in orders." || f.Link != "/topics/orders?tab=partitions" {
		t.Errorf("the finding is %+v", f)
	}
	sized := new(request).withSizes([]klammapi.Topic{orders}, klammapi.TopicSizes{{Name: "orders", Bytes: 5}})
	if row := string(topicsPage{Topics: traffic{}.rows(sized)}.Rows(&frame{})); !strings.Contains(row, "tag bad") || strings.Contains(row, ">5 B<") {
		t.Errorf("the row is %s", row)
	}
}
