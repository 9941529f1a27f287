package console

import (
	"slices"
	"testing"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

func TestCommandsOfTheAuditLeadToTheirPreviews(t *testing.T) {
	rule := klammapi.Rule{Principal: "User:o'hara", Deny: true, Operation: "read", Kind: "topic", Name: "pay", Prefix: true, Host: "10.0.0.0/8"}
	for command, want := range map[string]string{
		"klamm trash restore orders":                             "/trash/orders",
		"klamm trash restore -- -orders":                         "/trash/-orders",
		ops.SeekCommand("-a\nb", "{}"):                           "/groups/-a%0Ab/seek?to=%7B%7D",
		"klamm topic delete ../logout":                           "/topics/..%2Flogout/delete",
		"klamm config set brokers 'a=b c'":                       "/settings?key=a&of=brokers&value=b+c",
		"klamm config unset topic/orders retention.ms":           "/settings?key=retention.ms&of=topic%2Forders&value=",
		klammapi.QuotaCommand("user=a", "producer_byte_rate", 5): "/access/quotas?client=user%3Da&limit=produce&value=5",
		ops.SeekCommand("a b", "{}"):                             "/groups/a%20b/seek?to=%7B%7D",
		rule.AddCommand():                                        createACLAddress(rule),
		rule.RemoveCommand():                                     deleteACLAddress(rule),
		"klamm config set topic/orders retention.ms=1":           "/settings?key=retention.ms&of=topic%2Forders&value=1ms",
		klammapi.LiveSeekCommand("billing", "{}"):                "/groups/billing/seek?to=%7B%7D",
		"klamm config set topic/orders a=1 b=2":                  "",
		"klamm trash purge orders":                               "",
		"":                                                       "",
	} {
		if got := previewAddress(command); got != want {
			t.Errorf("%s leads to %s, want %s", command, got, want)
		}
	}
}

func TestRenamingACommandKeepsItsArguments(t *testing.T) {
	stored := ops.SeekCommand("klamm group seek '; $(id)", "{}")
	want := shell.Words(stored)
	want[2] = "reset-offsets"
	if got := shell.Words(renamed(stored)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
