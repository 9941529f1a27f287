package ops

import (
	"context"
	"testing"

	"klamm/internal/klammapi"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAGroupIsNotUpToDateWhileALeaderDoesNotAnswer(t *testing.T) {
	silent, deleted := kadm.GroupMemberLag{Lag: -1, Err: context.DeadlineExceeded}, kadm.GroupMemberLag{Lag: -1, Err: kerr.UnknownTopicOrPartition}
	for _, c := range []struct {
		first, second kadm.GroupMemberLag
		want          klammapi.Count
	}{
		{kadm.GroupMemberLag{Lag: 3}, kadm.GroupMemberLag{Lag: 4}, 7},
		{kadm.GroupMemberLag{Lag: 3}, silent, 3},
		{kadm.GroupMemberLag{}, silent, -1},
		{kadm.GroupMemberLag{}, deleted, 0},
	} {
		if got := totalBehind(kadm.GroupLag{"t": {0: c.first, 1: c.second}}); got != c.want {
			t.Errorf("%+v and %+v: %d records behind, want %d", c.first, c.second, got, c.want)
		}
	}
}
