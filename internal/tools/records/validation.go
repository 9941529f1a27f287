package records

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"klamm/internal/config"
	"klamm/internal/tools/ops"
)

// refusedForSchema describes the error of a record that may come from the validation of schemas, and returns nil for
// any other. The client library drops the broker's message. settings is empty if the user may not see them.
func refusedForSchema(topic string, settings map[string]string, err error) error {
	var needs []string
	for _, part := range []string{"key", "value"} {
		if settings["confluent."+part+".schema.validation"] == "true" {
			strategy := config.SubjectStrategy(settings["confluent."+part+".subject.name.strategy"])
			needs = append(needs, "each "+part+" needs a schema of "+strategy.Describe(topic, part))
		}
	}
	e := &ops.Error{Kind: ops.Failed, Cause: err}
	switch isInvalid := errors.Is(err, kerr.InvalidRecord); {
	case isInvalid && len(settings) == 0:
		e.Text = "topic " + topic + " refuses a record, which may lack a registered schema or a key"
		e.Next = "The broker's log has the reason. See the subjects: klamm schema list"
	case isInvalid && len(needs) > 0:
		if strings.Contains(settings["cleanup.policy"], "compact") {
			needs = append(needs, "each record needs a key")
		}
		e.Text = "topic " + topic + " refuses a record: " + strings.Join(needs, ", and ")
		e.Next = "See the subjects with klamm schema list, and add one with klamm schema add."
	case errors.Is(err, kerr.NotEnoughReplicas) && len(needs) > 0:
		e.Kind, e.Text = ops.TimedOut, "no broker accepted a record for topic "+topic+" in time: the schema registry "+
			"cannot confirm its schema, or too few replicas are in sync"
		e.Next = "See the cause: klamm doctor"
	default:
		return nil
	}
	return e
}
