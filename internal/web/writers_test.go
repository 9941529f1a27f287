package web_test

import (
	"testing"

	"klamm/internal/klammapi"
	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestANewTopicDoesNotInheritTheWritersOfItsName(t *testing.T) {
	s := testbroker.NewCluster(t, 1)
	tools := s.Ops()
	want := func(n int) {
		t.Helper()
		var writers []klammapi.Writer
		s.Check(tools.Conn.AskBroker(t.Context(), 1, "/topics/orders/writers", &writers))
		if len(writers) != n {
			t.Errorf("the writers are %v, want %d", writers, n)
		}
	}
	s.Create("orders", []int32{1})
	want(1)
	s.Delete("orders")
	_, err := tools.CreateTopic(t.Context(), ops.NewTopic{Name: "orders"}, false)
	s.Check(err)
	s.WantEnds("orders", 0)
	want(0)
	s.Produce("orders", 0)
	want(1)
}
