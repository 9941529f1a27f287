package admin

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"klamm/internal/controller"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/klammapi"
)

// A broker that is not the controller shows the controller's deletions. The controller must not forward its request
// again.
func TestDeletionsAreReadFromTheControllersWebAddress(t *testing.T) {
	want := deletionView(controller.DeletionExplanation{
		TopicRef: controller.TopicRef{Name: "t", ID: cluster.TopicID{1}}, Phase: controller.DeletionBlocked, QueuedAt: 1000,
		Reasons:  []controller.DeletionReason{{Kind: controller.BrokerOffline, Broker: 2, LiftedBy: "start of the broker"}},
		Replicas: []controller.ReplicaDeletion{{State: controller.OfflineReplica, Since: 2000}},
	})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(ForwardedHeader) == "" || r.URL.Path != "/api/v1/deletions" {
			http.Error(w, "unexpected", http.StatusTeapot)
			return
		}
		_ = json.NewEncoder(w).Encode([]klammapi.Deletion{want})
	}))
	defer srv.Close()
	got, err := fetchDeletions(t.Context(), strings.TrimPrefix(srv.URL, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	a, _ := json.Marshal(got)
	b, _ := json.Marshal([]klammapi.Deletion{want})
	if string(a) != string(b) {
		t.Errorf("got %s, want %s", a, b)
	}
}

// Another program may listen on the controller's web address.
func TestAnAnswerWithDeletionsIsLimited(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "["+strings.Repeat(" ", deletionsBytesMax)+"]")
	}))
	defer srv.Close()
	_, err := fetchDeletions(t.Context(), strings.TrimPrefix(srv.URL, "http://"))
	if err == nil || !strings.Contains(err.Error(), "more than 64 MiB") {
		t.Errorf("got %v, want an error that names the limit", err)
	}
}
