package tools_test

import (
	"maps"
	"slices"
	"testing"

	"klamm/internal/testkit/testbroker"
	"klamm/internal/tools/ops"
)

func TestAPatternIsDescribedAfterTheTopicsOwnProtectionHasEnded(t *testing.T) {
	t.Parallel()
	r := testbroker.Start(t, testbroker.Config(t, t.TempDir(), map[string]string{"deletion.protection.topics": "pay*"}))
	c, err := ops.Open(t.Context(), []string{r.Addr})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	own := map[string]string{"pay-on": "true", "pay-off": "false", "other": "true"}
	for name, value := range own {
		settings := map[string]string{"deletion.protection": value, "deletion.protection.until": "1"}
		if _, err := c.CreateTopic(t.Context(), ops.NewTopic{Name: name, Settings: settings}, false); err != nil {
			t.Fatal(err)
		}
	}
	got, err := c.ProtectedTopics(t.Context(), slices.Collect(maps.Keys(own)))
	if want := []string{"pay-off", "pay-on"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%v are protected, want %v: %v", got, want, err)
	}
}
