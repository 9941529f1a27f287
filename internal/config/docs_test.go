package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"klamm/internal/testkit/manual"
)

func TestGeneratedSettings(t *testing.T) { manual.Check(t, "reference/settings.md", settingsTables()) }

func settingsTables() string {
	var b strings.Builder
	b.WriteString("\n### Settings of topics\n\n| setting | default | meaning |\n|---|---|---|\n")
	for _, d := range topicDefinitions {
		if !d.Internal && withoutEffect[d.Name] == "" {
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", d.Name, defaultCell(d), cell(d.Doc))
		}
	}
	b.WriteString("\n### Settings of groups\n\nThey apply from the next heartbeat or fetch on.\n\n")
	b.WriteString("| setting | default | meaning |\n|---|---|---|\n")
	for _, d := range groupDefinitions {
		usual := defaultCell(d)
		if len(d.brokerKeys) > 0 {
			usual = "`" + d.brokerKeys[0] + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", d.Name, usual, cell(d.Doc))
	}
	b.WriteString("\n### Settings of subscriptions to client metrics\n\n| setting | default | meaning |\n|---|---|---|\n")
	for _, d := range subscriptionDefinitions {
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", d.Name, defaultCell(d), cell(d.Doc))
	}
	b.WriteString("\n### Settings of brokers\n\nThe third column shows which settings can change while brokers run.\n\n")
	b.WriteString("| setting | default | changes | meaning |\n|---|---|---|---|\n")
	for _, list := range [][]*Definition{brokerDefinitions, throttleKeys} {
		for _, d := range list {
			if hasEffect[d.Name] && !d.Internal {
				change := d.Update.String()
				if d.Update == ReadOnly || isFixed(d.Name, d) {
					change = ""
				}
				fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", d.Name, defaultCell(d), change, brokerMeaning(d))
			}
		}
	}
	b.WriteString("\n### Settings that do less than in Kafka\n\nA broker names these in its log when its file or the cluster metadata sets them.\n\n")
	b.WriteString("| setting of topics, and its default on brokers | difference |\n|---|---|\n")
	for _, d := range topicDefinitions {
		if less := Shortfall(d.Name); less != "" {
			fmt.Fprintf(&b, "| `%s` | %s |\n", strings.Join(slices.Compact(append([]string{d.Name}, d.brokerKeys...)), "`, `"), less)
		}
	}
	b.WriteString("\nThe settings of brokers below have no effect, except those with a row of their own above. A file may have them.\n\n")
	b.WriteString("| settings | reason | a change while brokers run |\n|---|---|---|\n")
	for _, g := range gaps {
		change := map[bool]string{false: "refused", true: "accepted where Kafka accepts it"}[g.harmless]
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", strings.Join(strings.Fields(g.keys), "` `"), g.reason, change)
	}
	b.WriteString("\n")
	return b.String()
}

// brokerMeaning refers to the table of topics for a setting whose description is that of a topic's.
func brokerMeaning(d *Definition) string {
	for _, topic := range topicDefinitions {
		if slices.Contains(topic.brokerKeys, d.Name) && strings.HasPrefix(d.Doc, topic.Doc) {
			return "Default of [the topic setting](#settings-of-topics) `" + topic.Name + "`."
		}
	}
	return cell(d.Doc)
}

func defaultCell(d *Definition) string {
	switch {
	case !d.HasDefault || d.Default == "":
		return ""
	case d.Default == "9223372036854775807":
		return "no limit"
	}
	return "`" + d.Default + "`"
}

func cell(text string) string { return strings.NewReplacer("|", `\|`, "*", `\*`).Replace(text) }
