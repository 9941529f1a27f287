package node

import (
	"strings"
	"testing"

	"klamm/internal/tools/ops"
)

func TestThePageOfDeletionsNamesATopicWithItsOwnProtection(t *testing.T) {
	t.Parallel()
	r := start(t, configure(t, t.TempDir(), nil))
	c, err := ops.Open(t.Context(), []string{r.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name, settings := range map[string]map[string]string{"open": nil, "payments": {"deletion.protection": "true"}} {
		if _, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: name, Settings: settings}, false); err != nil {
			t.Fatal(err)
		}
	}
	if _, body, _ := get(t, r.web+"/deletions"); !strings.Contains(body, "<b>1 topic:</b> payments") {
		t.Error(mainPart(body))
	}
}
