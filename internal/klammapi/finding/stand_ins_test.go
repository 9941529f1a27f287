package finding

import (
	"strings"
	"testing"

	"klamm/internal/klammapi"
)

func TestAGroupBeyondTheEndOfANewTopicLeadsToTheDeletedOne(t *testing.T) {
	g := klammapi.Group{Name: "billing", Topics: []string{"orders"}, OutOfRange: klammapi.OutOfRange{Beyond: 5}}
	for _, c := range []struct {
		deleted klammapi.DeletedTopic
		next    string
	}{
		{klammapi.DeletedTopic{Topic: "orders", NameTaken: true}, "klamm undo orders"},
		{klammapi.DeletedTopic{Topic: "orders", NameTaken: true, Displaced: true}, "klamm group describe billing"},
		{klammapi.DeletedTopic{Topic: "other", NameTaken: true}, "klamm group describe billing"},
	} {
		found := State{Groups: []klammapi.Group{g}, Trash: []klammapi.DeletedTopic{c.deleted}}.groupFindings()
		if len(found) != 1 || found[0].Next != c.next || strings.Contains(found[0].Means, "orders") != strings.Contains(c.next, "undo") {
			t.Errorf("%+v: %+v", c.deleted, found)
		}
	}
}
