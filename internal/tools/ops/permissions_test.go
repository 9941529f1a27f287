package ops

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestARefusalNamesTheMissingRule(t *testing.T) {
	for _, c := range []struct {
		action, thing string
		err           error
		rule          string
	}{
		{"delete", "topic orders", kerr.TopicAuthorizationFailed, "delete topic orders"},
		{"read", "partition 3 of orders", kerr.TopicAuthorizationFailed, "read topic orders"},
		{"read the settings of", "topic orders", kerr.TopicAuthorizationFailed, "describe-configs topic orders"},
		{"look up", "group a b", kerr.GroupAuthorizationFailed, "describe group 'a b'"},
		{"reset the offsets of", "group billing", kerr.TopicAuthorizationFailed, "read topic NAME"},
		{"write to", "topic orders", kerr.ClusterAuthorizationFailed, "write topic orders"},
		{"reassign", "partition 3 of orders", kerr.ClusterAuthorizationFailed, "alter cluster"},
	} {
		if err := Refused(c.action, c.thing, c.err, ""); !Denied.Is(err) || !strings.HasSuffix(err.Error(), "klamm acl allow USER "+c.rule) {
			t.Errorf("%v; want the rule %s", err, c.rule)
		}
	}
}
