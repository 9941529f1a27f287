package kafkatool

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configResources returns the names of a type that have settings.
func (c *call) configResources(kind kmsg.ConfigResourceType) (names []string, _ error) {
	resp, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kind)}}).RequestWith(c, c.client())
	if err != nil {
		return nil, err
	}
	for _, r := range resp.ConfigResources {
		if r.Type == int8(kind) { // version 0 has only client metrics
			names = append(names, r.Name)
		}
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

// describeGroupConfigs prints the settings of one group, or of all that exist or have settings.
func describeGroupConfigs(c *call, name *string) error {
	if name != nil && c.has("all") {
		return printResource(c, "groups", *name)
	}
	groups, err := c.adm.ListGroups(c)
	if err != nil {
		return err
	}
	configured, err := c.configResources(kmsg.ConfigResourceTypeGroupConfig)
	if err != nil && !tooOld(err) && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return err
	}
	names := slices.Compact(slices.Sorted(slices.Values(append(configured, groups.Groups()...))))
	if name != nil && err == nil && !slices.Contains(names, *name) {
		c.printf("The group '%s' doesn't exist and doesn't have dynamic config.\n", *name)
		return nil
	}
	if name != nil {
		names = []string{*name}
	}
	for _, name := range names {
		if name == "" { // old clients store offsets there
			continue
		}
		if err := printResource(c, "groups", name); err != nil {
			return err
		}
	}
	return nil
}
