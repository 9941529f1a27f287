package node

import (
	"testing"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/tools/ops"
)

func TestANewTopicDoesNotInheritTheWritersOfItsName(t *testing.T) {
	s := newSite(t, 1)
	tools := s.tools()
	want := func(n int) {
		t.Helper()
		var writers []klammapi.Writer
		s.check(tools.AskBroker(t.Context(), 1, "/topics/orders/writers", &writers))
		if len(writers) != n {
			t.Errorf("the writers are %v, want %d", writers, n)
		}
	}
	s.create("orders", []int32{1})
	want(1)
	s.delete("orders")
	_, err := tools.CreateTopic(t.Context(), ops.NewTopic{Name: "orders"}, false)
	s.check(err)
	s.wantEnds("orders", 0)
	want(0)
	s.produce("orders", 0)
	want(1)
}
