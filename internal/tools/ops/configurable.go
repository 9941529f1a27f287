package ops

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Configurable has settings. It is a topic, a group, a broker, or all brokers.
type Configurable struct {
	Topic  string
	Group  string
	Broker int32 // if both are ""; -1 for all
}

// ParseConfigurable reads topic/NAME, group/NAME, broker/ID or brokers.
func ParseConfigurable(text string) (Configurable, error) {
	kind, name, _ := strings.Cut(text, "/")
	switch {
	case kind == "topic" && name != "":
		return Configurable{Topic: name}, nil
	case kind == "group" && name != "":
		return Configurable{Group: name}, nil
	case text == "brokers":
		return Configurable{Broker: -1}, nil
	case kind == "broker":
		if id, err := strconv.ParseInt(name, 10, 32); err == nil && id >= 0 {
			return Configurable{Broker: int32(id)}, nil
		}
	}
	return Configurable{}, &Error{Kind: Usage, Text: fmt.Sprintf("cannot tell whose settings %q means", text),
		Next: "Write topic/NAME, group/NAME, broker/ID or brokers."}
}

// String returns the form that ParseConfigurable reads.
func (t Configurable) String() string {
	switch {
	case t.Topic != "":
		return "topic/" + t.Topic
	case t.Group != "":
		return "group/" + t.Group
	case t.Broker < 0:
		return "brokers"
	}
	return fmt.Sprint("broker/", t.Broker)
}

// Settings returns all settings, by key.
func (c *Client) Settings(ctx context.Context, t Configurable) ([]Setting, error) {
	if t.Group != "" {
		return c.groupSettings(ctx, t.Group)
	}
	if t.Topic == "" {
		return c.BrokerSettings(ctx, t.Broker)
	}
	all, err := c.TopicSettings(ctx, t.Topic)
	return all, c.suggestTopic(ctx, t.Topic, err)
}

// ChangeSettings sets the values of set and removes the settings named in unset. With dry it only checks them.
func (c *Client) ChangeSettings(ctx context.Context, t Configurable, set map[string]string, unset []string, dry bool) ([]Change, error) {
	if t.Group != "" {
		return c.changeGroupSettings(ctx, t.Group, set, unset, dry)
	}
	if t.Topic == "" {
		return c.ChangeBrokerSettings(ctx, t.Broker, set, unset, dry)
	}
	changes, err := c.ChangeTopicSettings(ctx, t.Topic, set, unset, dry)
	return changes, c.suggestTopic(ctx, t.Topic, err)
}

// suggestTopic replaces the error about a topic that does not exist by one with the nearest name.
func (c *Client) suggestTopic(ctx context.Context, topic string, err error) error {
	if !NotFound.Is(err) {
		return err
	}
	if _, missing := c.TopicDetail(ctx, topic); missing != nil {
		return missing
	}
	return err
}

// PreviewSettings checks a change of settings without making it. loss describes the records that brokers would delete
// because of it; it is "" if there are none now.
func (c *Client) PreviewSettings(ctx context.Context, t Configurable, set map[string]string, unset []string) (changes []Change, loss string, err error) {
	if changes, err = c.ChangeSettings(ctx, t, set, unset, true); err != nil || t.Group != "" {
		return changes, "", err
	}
	if loss, err = c.lossBySettings(ctx, t.Topic, changes); err != nil {
		loss = "The brokers may delete records because of this change. Their number is not known: " + strings.TrimSuffix(err.Error(), ".") + "."
	}
	return changes, loss, nil
}
