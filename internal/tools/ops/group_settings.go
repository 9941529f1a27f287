package ops

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupSettings returns all settings of a group, by key. The group need not exist.
func (c *Client) groupSettings(ctx context.Context, group string) ([]Setting, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true,
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}}}
	resp, err := req.RequestWith(ctx, c.Conn.Kafka)
	if err != nil {
		return c.settings(nil, err, group, "group "+group)
	}
	var all kadm.ResourceConfigs
	for _, r := range resp.Resources {
		out := kadm.ResourceConfig{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode), ErrMessage: deref(r.ErrorMessage)}
		for _, s := range r.Configs {
			setting := kadm.Config{Key: s.Name, Value: s.Value, Sensitive: s.IsSensitive, Source: s.Source}
			for _, other := range s.ConfigSynonyms {
				setting.Synonyms = append(setting.Synonyms, kadm.ConfigSynonym{Key: other.Name, Value: other.Value, Source: other.Source})
			}
			out.Configs = append(out.Configs, setting)
		}
		all = append(all, out)
	}
	return c.settings(all, nil, group, "group "+group)
}

// changeGroupSettings is ChangeTopicSettings for a group.
func (c *Client) changeGroupSettings(ctx context.Context, group string, set map[string]string, unset []string, dry bool) ([]Change, error) {
	before, err := c.groupSettings(ctx, group)
	if err != nil {
		return nil, err
	}
	changes, alter, err := plan(before, set, unset)
	if err != nil {
		return nil, err
	}
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, a := range alter {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: a.Name, Value: a.Value}
		if a.Op == kadm.DeleteConfig {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: dry, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}).RequestWith(ctx, c.Conn.Kafka)
	var results kadm.AlterConfigsResponses
	if err == nil {
		for _, r := range resp.Resources {
			results = append(results, kadm.AlterConfigsResponse{Err: kerr.ErrorForCode(r.ErrorCode), ErrMessage: deref(r.ErrorMessage)})
		}
	}
	return changes, c.altered(results, err, "group "+group)
}
