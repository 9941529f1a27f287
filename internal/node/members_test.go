package node

import (
	"net/http"
	"testing"

	"klamm/internal/broker/api"
)

func TestTheListOfMembersNeedsDescribeOnTheCluster(t *testing.T) {
	for sees, want := range map[bool]int{false: http.StatusForbidden, true: http.StatusOK} {
		if status, answer := new(ownRequests).answer(t.Context(), api.OwnRequest{Path: "/etcd-members", SeesCluster: sees}); status != want {
			t.Errorf("with DESCRIBE %v: %d %s", sees, status, answer)
		}
	}
}
