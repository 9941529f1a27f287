package main

import (
	"fmt"
	"slices"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/compat/convert"
	"klamm/internal/config"
)

// loadSettings reads what Kafka runs with. Beside a file of its own, klamm's variables are not Kafka's.
func (m *kraftMigration) loadSettings(env []string) (err error) {
	env = slices.DeleteFunc(slices.Clone(env), func(v string) bool {
		isSetting := strings.HasPrefix(v, "KAFKA_") && !strings.HasPrefix(v, "KAFKA_OPTS=")
		return strings.HasPrefix(v, "KLAMM_") || isSetting && m.kafkaFile != m.klammFile
	})
	m.settings = convert.Settings{Direction: m.direction, Node: m.kafka}
	if m.klamm != nil {
		m.settings.Klamm = m.klamm.Explicit()
	}
	m.settings.Kafka, err = config.ReadKafka4(m.kafkaFile, env)
	return err
}

// checkConsent refuses the changes of settings that weaken a protection, unless --accept names them.
func (m *kraftMigration) checkConsent() error {
	var reasons, keys []string
	for _, d := range m.outcome.Settings {
		if d.Weakens != "" && !slices.Contains(m.accept, d.Key) {
			reasons, keys = append(reasons, d.String()), append(keys, d.Key)
		}
	}
	if keys == nil {
		return nil
	}
	keys = slices.Compact(slices.Sorted(slices.Values(append(keys, m.accept...))))
	next := fmt.Sprintf("Correct %s's configuration, or confirm by adding %s to the command", m.direction.Target(),
		shell.Command("--accept", strings.Join(keys, ",")))
	if m.dryRun {
		fmt.Fprintf(m.stdout, "The migration would be refused. %s\n", next)
		return nil
	}
	return &convert.RefusedError{Reasons: append(reasons, next)}
}
