package etcdmember

import (
	"net/http"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/etcdserver"
)

func TestAFieldThatEtcdHasChangedIsAnError(t *testing.T) {
	for _, path := range []string{"gone", "gone.storage", "r.gone", "r.transport.streamRt", "lessor"} {
		var to *http.Transport
		for _, err := range []error{addressOf(&to, &etcdserver.EtcdServer{}, path), valueOf(&to, &etcdserver.EtcdServer{}, path)} {
			if err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
}
