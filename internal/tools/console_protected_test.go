package tools_test

import (
	"strings"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestThePageOfDeletionsNamesATopicWithItsOwnProtection(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), nil))
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name, settings := range map[string]map[string]string{"open": nil, "payments": {"deletion.protection": "true"}} {
		if _, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: name, Settings: settings}, false); err != nil {
			t.Fatal(err)
		}
	}
	if _, body, _ := testbroker.Get(t, r.Web+"/deletions"); !strings.Contains(body, "<b>1 topic:</b> payments") {
		t.Error(testbroker.MainPart(body))
	}
}
