package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"klamm/internal/base/shell"
	"klamm/internal/protocol/internaltopic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The settings that protect a topic against deletion on klamm's brokers.
const (
	protectionKey = "deletion.protection"
	endsKey       = "deletion.protection.until"           // milliseconds since 1970
	suspendedKey  = "deletion.protection.suspended.until" // milliseconds since 1970
)

// Protection is a topic's protection against deletion.
type Protection struct {
	Topic     string `json:"topic"`
	Protected bool   `json:"protected"`
	// Until is the end of the protection, or of a pause in it. It is nil if there is none.
	Until *time.Time `json:"until,omitempty"`
	// Was reports whether the topic had a protection before, also a paused one.
	Was bool `json:"-"`
	// Settings are those that the change sets, with "" for one that it removes.
	Settings map[string]string `json:"-"`
}

// Protect prevents the deletion of a topic until Unprotect.
func (c *Client) Protect(ctx context.Context, topic string, dry bool) (Protection, error) {
	return c.ProtectFor(ctx, topic, 0, dry)
}

// ProtectFor is Protect for a limited time; 0 for no limit.
func (c *Client) ProtectFor(ctx context.Context, topic string, lasts time.Duration, dry bool) (Protection, error) {
	on := "true"
	p := Protection{Topic: topic, Protected: true}
	end := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: endsKey}
	if lasts > 0 {
		until := time.Now().Add(lasts).Truncate(time.Millisecond)
		text := strconv.FormatInt(until.UnixMilli(), 10)
		p.Until, end.Op, end.Value = &until, kadm.SetConfig, &text
	}
	return c.setProtection(ctx, p, dry,
		kadm.AlterConfig{Op: kadm.SetConfig, Name: protectionKey, Value: &on}, end, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: suspendedKey})
}

// Unprotect allows the deletion of a topic for a limited time, after which it is protected again; 0 for no limit.
func (c *Client) Unprotect(ctx context.Context, topic string, pause time.Duration, dry bool) (Protection, error) {
	if pause > 0 {
		until := time.Now().Add(pause).Truncate(time.Millisecond)
		text := strconv.FormatInt(until.UnixMilli(), 10)
		return c.setProtection(ctx, Protection{Topic: topic, Until: &until}, dry, kadm.AlterConfig{Op: kadm.SetConfig, Name: suspendedKey, Value: &text})
	}
	off := "false" // not removed, because a pattern of the brokers may match the topic
	return c.setProtection(ctx, Protection{Topic: topic}, dry,
		kadm.AlterConfig{Op: kadm.SetConfig, Name: protectionKey, Value: &off}, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: suspendedKey})
}

// setProtection makes the changes that lead to p, and returns it with the former state.
func (c *Client) setProtection(ctx context.Context, p Protection, dry bool, alter ...kadm.AlterConfig) (Protection, error) {
	topic := p.Topic
	if _, err := c.TopicDetail(ctx, topic); err != nil {
		return p, err
	}
	settings, err := c.protectionSettings(ctx, []string{topic})
	if err != nil {
		return p, err
	}
	if _, known := settings[topic][protectionKey]; !known {
		return p, &Error{Kind: Failed, Text: "these brokers do not report whether the topic is protected",
			Next: "Only klamm's brokers can protect topics. The user also needs the permission to describe the topic's settings."}
	}
	delete(settings[topic], suspendedKey)
	p.Was, p.Settings = protected(settings[topic], time.Now()), map[string]string{}
	for _, a := range alter {
		p.Settings[a.Name] = deref(a.Value)
	}
	apply := c.Conn.Admin.AlterTopicConfigs
	if dry {
		apply = c.Conn.Admin.ValidateAlterTopicConfigs
	}
	resp, err := apply(ctx, alter, topic)
	return p, c.altered(resp, err, "topic "+topic)
}

// protected reports whether the settings of a topic forbid its deletion now.
func protected(settings map[string]string, now time.Time) bool {
	paused, _ := strconv.ParseInt(settings[suspendedKey], 10, 64) // 0 if it is not set
	ends, _ := strconv.ParseInt(settings[endsKey], 10, 64)
	return settings[protectionKey] == "true" && now.UnixMilli() >= paused && (ends == 0 || now.UnixMilli() < ends)
}

// PatternsKey is the brokers' setting with the names and patterns of the topics that nobody can delete.
const PatternsKey = "deletion.protection.topics"

// ProtectedTopics returns the topics that cannot be deleted now. It does not return topics whose settings the user may
// not see; their deletion is refused later.
func (c *Client) ProtectedTopics(ctx context.Context, topics []string) ([]string, error) {
	settings, err := c.protectionSettings(ctx, topics)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(settings)), func(t string) bool { return !protected(settings[t], now) }), nil
}

// protectionSettings returns the values of the settings by topic and key. Brokers of Apache Kafka do not have them.
func (c *Client) protectionSettings(ctx context.Context, topics []string) (map[string]map[string]string, error) {
	return c.topicSettings(ctx, c.Conn.Kafka, topics, protectionKey, endsKey, suspendedKey)
}

// topicSettings returns the values of settings by topic and key, as a broker reports them.
func (c *Client) topicSettings(ctx context.Context, broker kmsg.Requestor, topics []string, keys ...string) (map[string]map[string]string, error) {
	values, err := settingsOf(ctx, broker, kmsg.ConfigResourceTypeTopic, topics, keys)
	if err != nil {
		return nil, c.Conn.Failed("read the settings of the topics", err)
	}
	return values, nil
}

// settingsOf returns the values of some settings by name and key, of topics or of brokers.
func settingsOf(ctx context.Context, broker kmsg.Requestor, kind kmsg.ConfigResourceType, names, keys []string) (map[string]map[string]string, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		res := kmsg.NewDescribeConfigsRequestResource()
		res.ResourceType, res.ResourceName, res.ConfigNames = kind, name, keys
		req.Resources = append(req.Resources, res)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	out := map[string]map[string]string{}
	for _, r := range resp.Resources {
		out[r.ResourceName] = map[string]string{}
		for _, s := range r.Configs {
			if s.Value != nil {
				out[r.ResourceName][s.Name] = *s.Value
			}
		}
	}
	return out, nil
}

// ProtectedError returns the refusal to delete topics that are protected.
func ProtectedError(topics []string) error {
	is := "topic " + topics[0] + " is"
	if len(topics) > 1 {
		is = fmt.Sprintf("%d topics are", len(topics))
	}
	text := is + " protected against deletion"
	if len(topics) > 1 {
		text += ": " + strings.Join(topics[:min(len(topics), 5)], ", ")
	} else if state := internaltopic.Of(topics[0]).State; state != "" {
		text += ", because it holds " + state
	}
	return &Error{Kind: Protected, Text: text,
		Next: "If you are sure: " + shell.Command("klamm topic unprotect", topics[0], shell.Option("--for", "10m"))}
}
