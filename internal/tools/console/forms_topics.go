package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/tools/change"
	"klamm/internal/tools/ops"
)

func newTopicForm(_ *request, f *form) planner {
	f.Title, f.Back = "New topic", "/topics"
	name := f.add(field{Name: "name", Label: "Name", IsRequired: true})
	partitions := f.add(field{Name: "partitions", Label: "Partitions", Hint: "With more partitions, more members of a " +
		"group can read at the same time. You can add partitions later, but then keys move to other partitions. " +
		"Empty: the brokers' default."})
	replicas := f.add(field{Name: "copies", Label: "Replication factor",
		Hint: "With three replicas, records survive the loss of two brokers."})
	policy := f.add(field{Name: "cleanup", Label: "Cleanup policy", Kind: choiceField,
		Hint: "A compacted topic only accepts records with a key.",
		Options: []option{{"", "The brokers' default"}, {"delete", "Delete old records"},
			{"compact", "Compact: keep the last record of each key"},
			{"compact,delete", "Both: compact, and delete old records"}}})
	retention := f.add(field{Name: "keep", Label: "Retention", Placeholder: "7d",
		Hint: "30m, 12h, 7d or forever. Empty: the brokers' default."})
	return func(r *request) (*change.Plan, error) {
		t := ops.NewTopic{Name: name.text(), Settings: map[string]string{}}
		var errs [3]error
		t.Partitions, errs[0] = partitions.number("a number of partitions")
		t.Copies, errs[1] = replicas.number("a replication factor")
		if policy.text() != "" {
			t.Settings["cleanup.policy"] = policy.text()
		}
		switch keep := retention.text(); {
		case keep == "":
		case policy.text() == "compact" && keep != "forever":
			errs[2] = badInput("Leave the time empty, or choose both cleanup policies.",
				"compaction alone keeps the last record of each key forever")
		default:
			t.Settings["retention.ms"], errs[2] = rawSetting("retention.ms", keep)
		}
		if err := cmp.Or(errs[:]...); err != nil {
			return nil, err
		}
		f.Next, f.NextAfterUndo = topicAddress(t.Name), "/topics"
		return change.CreateTopic(r, r.client, t)
	}
}

// bareRetentionMin is the least retention that a form takes without a unit. Below it are the numbers that people mean
// as days, hours or seconds, and a retention that is a thousand times too short deletes records.
const bareRetentionMin = 1_000_000

func needsUnit(key, value string) bool {
	n, err := strconv.ParseInt(value, 10, 64)
	return strings.HasSuffix(key, "retention.ms") && err == nil && 0 < n && n < bareRetentionMin
}

// rawSetting is ops.Raw for a form. Scripts need Kafka's bare milliseconds, but people do not.
func rawSetting(key, value string) (string, error) {
	if needsUnit(key, value) {
		return "", badInput(fmt.Sprintf("Write %[1]sd for days, %[1]sh for hours, %[1]sm for minutes, or %[1]sms.", value),
			"the retention %s has no unit", value)
	}
	return ops.Raw(key, value)
}

// withUnit returns the value of a setting as a form takes it.
func withUnit(key, value string) string {
	if value = ops.Typed(key, value); needsUnit(key, value) {
		return value + "ms"
	}
	return value
}

func settingForm(_ *request, f *form) planner {
	of, err := ops.ParseConfigurable(f.hidden("of"))
	f.Title, f.Back = "Change a setting of "+strings.Replace(of.String(), "/", " ", 1), settingsAddress(of)
	key := f.add(field{Name: "key", Label: "Setting", Placeholder: "retention.ms", IsRequired: true})
	value := f.add(field{Name: "value", Label: "Value", Hint: "Empty: the default applies again."})
	return func(r *request) (*change.Plan, error) {
		raw, badValue := rawSetting(key.text(), value.text())
		if err := cmp.Or(err, badValue); err != nil {
			return nil, err
		}
		asked := change.SettingsChange{Of: of, Set: map[string]string{key.text(): raw}}
		if raw == "" {
			asked.Set, asked.Unset = nil, []string{key.text()}
		}
		return change.Settings(r, r.client, asked)
	}
}

// settingsAddress returns the page with some settings.
func settingsAddress(t ops.Configurable) string {
	switch {
	case t.Topic != "":
		return topicAddress(t.Topic) + "?tab=settings"
	case t.Group != "":
		return groupAddress(t.Group)
	case t.Broker < 0:
		return "/brokers"
	}
	return fmt.Sprint("/brokers/", t.Broker)
}

func growForm(r *request, f *form) planner {
	topic := r.path("topic")
	f.Title, f.Back = "Add partitions to "+topic, topicAddress(topic)+"?tab=partitions"
	partitions := f.add(field{Name: "partitions", Label: "New number of partitions", IsRequired: true})
	return func(r *request) (*change.Plan, error) {
		total, err := partitions.number("a number of partitions")
		if err != nil {
			return nil, err
		}
		return change.GrowTopic(r, r.client, topic, total)
	}
}

func truncateForm(r *request, f *form) planner {
	asked := change.Truncation{Topic: r.path("topic")}
	f.Title, f.Back = "Delete records of "+asked.Topic, topicAddress(asked.Topic)
	before := f.add(field{Name: "before", Label: "Delete records before a time in UTC", Placeholder: "14:30, 7d, or all",
		IsRequired: true})
	return func(r *request) (_ *change.Plan, err error) {
		if before.text() != "all" {
			if asked.Before, err = ops.ParseTime(before.text(), r.o.Now().UTC().Truncate(time.Second)); err != nil {
				return nil, err
			}
		}
		return change.Truncate(r, r.client, asked)
	}
}

func protectForm(r *request, f *form) planner {
	topic := r.path("topic")
	f.Title, f.Back = "Protect "+topic, topicAddress(topic)
	return func(r *request) (*change.Plan, error) { return change.Protect(r, r.client, []string{topic}) }
}

const protectionPause = 10 * time.Minute

func unprotectForm(r *request, f *form) planner {
	topic := r.path("topic")
	f.Title, f.Back = "End the protection of "+topic, topicAddress(topic)
	return func(r *request) (*change.Plan, error) {
		return change.PauseProtection(r, r.client, topic, protectionPause)
	}
}

func deleteTopicForm(r *request, f *form) planner {
	topic := r.path("topic")
	f.Title, f.Back, f.Next = "Delete "+topic, topicAddress(topic), "/deletions"
	f.NextAfterUndo = f.Back
	return func(r *request) (*change.Plan, error) {
		p, err := change.DeleteUsedTopics(r, r.client, []string{topic})
		if ops.Protected.Is(err) {
			f.Links = []button{{"End protection for 10 minutes", topicPath(topic) + "/unprotect"}}
		}
		return p, err
	}
}

// selectedMax limits the topics that are changed together. A person should be able to check each.
const selectedMax = 50

// selectedForm is the form of a change of the topics that are ticked in their list.
func selectedForm(f *form, plan func(*request, []string) (*change.Plan, error)) planner {
	topics := slices.Compact(slices.Sorted(slices.Values(f.hiddenList("topic"))))
	f.Back, f.NextAfterUndo = "/topics", "/topics"
	return func(r *request) (*change.Plan, error) {
		if len(topics) == 0 || len(topics) > selectedMax {
			return nil, badInput("For more topics, use a pattern: klamm topic delete 'test-*'",
				"this needs 1 to %d selected topics", selectedMax)
		}
		return plan(r, topics)
	}
}

func protectSelectedForm(_ *request, f *form) planner {
	f.Title = "Protect topics"
	return selectedForm(f, func(r *request, topics []string) (*change.Plan, error) {
		return change.Protect(r, r.client, topics)
	})
}

func deleteSelectedForm(_ *request, f *form) planner {
	f.Title, f.Next = "Delete topics", "/deletions"
	return selectedForm(f, func(r *request, topics []string) (*change.Plan, error) {
		return change.DeleteUsedTopics(r, r.client, topics)
	})
}
