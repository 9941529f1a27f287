package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"klamm/internal/config"
	"klamm/internal/coord"
	"klamm/internal/protocol/cluster"
	"klamm/internal/recovery/bucket"
	"klamm/internal/security/scram"
	"klamm/internal/storage/archive"
)

// This file compares the settings in a point's state with those that a restore would get.

// brokerSettings returns the dynamic settings of a broker, or of coord.DefaultEntity. A damaged node has none.
func brokerSettings(n bucket.Nodes, entity string) map[string]string {
	settings, _ := coord.DecodeConfig(n[coord.ConfigEntityPath(coord.BrokerConfigs, entity)])
	return settings
}

// formerBrokers returns the settings of the brokers that had a say in what was deleted. klamm 0.4.0 has saved none.
func formerBrokers(n bucket.Nodes) config.Peers {
	former := config.Peers{}
	for path, data := range n {
		name, _ := childOf(coord.KlammBrokersPath, path)
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil {
			continue
		}
		if b, err := coord.DecodeKlammBroker(data); err == nil && b.Shared != nil && !b.Forgotten {
			former[cluster.BrokerID(id)] = config.Peer{File: b.Shared}.WithStored(brokerSettings(n, name))
		}
	}
	return former
}

const (
	noDefaultsNote = "klamm 0.4.0 did not save the defaults of the brokers' files. " +
		"Compare log.retention.* and log.cleanup.policy with those of the lost brokers before you adopt the backup."
	noCompactionNote = "klamm 0.4.0 did not save how far logs were compacted, so overwritten values can reappear. " +
		"This removes them: klamm undo purge --topic TOPIC"
)

// checkDefaults refuses a broker's file that would delete what the lost cluster has kept, except for accepted keys.
func checkDefaults(n bucket.Nodes, cfg *config.Broker, accepted []string) (notes []string, _ error) {
	former, all := formerBrokers(n), brokerSettings(n, coord.DefaultEntity)
	if len(former) == 0 {
		return []string{noDefaultsNote, noCompactionNote}, nil
	}
	var lines, keys []string
	for _, c := range former.Changes(all, cfg.SharedWith(all)) {
		if c.KeepsLess {
			keys = append(keys, c.Key)
		}
		if c.KeepsLess && !slices.Contains(accepted, c.Key) {
			lines = append(lines, "\n  "+c.Key+"="+c.Was)
		} else {
			notes = append(notes, fmt.Sprintf("The cluster had %s=%s, and this configuration has %s.",
				c.Key, c.Was, cmp.Or(c.Now, "none")))
		}
	}
	if len(lines) > 0 {
		return nil, refuse("with this configuration, the brokers would delete records that the lost cluster kept. Add this "+
			"to the files of all brokers:%s\nOr confirm with --accept %s", strings.Join(lines, ""), strings.Join(keys, ","))
	}
	return notes, nil
}

// keepDefaults adds the former defaults to a topic's settings where the present ones keep less.
func keepDefaults(n bucket.Nodes, cfg *config.Broker, settings map[string]string) (notes []string) {
	former := formerBrokers(n)
	if len(former) == 0 {
		notes = append(notes, "klamm 0.4.0 did not save the brokers' defaults, so the current ones apply.")
		if cfg.LogConfig(settings).Compact {
			notes = append(notes, noCompactionNote)
		}
	}
	for _, c := range former.Changes(brokerSettings(n, coord.DefaultEntity), cfg.Shared()) {
		if _, isOwn := settings[c.OfTopics]; c.KeepsLess && c.OfTopics != "" && !isOwn {
			settings[c.OfTopics] = c.Was
			notes = append(notes, fmt.Sprintf("It gets %s=%s, which was the brokers' default then. Now that is %s.",
				c.OfTopics, c.Was, c.Now))
		}
	}
	return notes
}

// notesOnUsers warns if the files of a new `klamm cluster init` meet the users of the lost cluster.
func notesOnUsers(n bucket.Nodes, cfg *config.Broker) (notes []string) {
	users := map[string]map[string]string{}
	for path, data := range n {
		if name, ok := strings.CutPrefix(path, coord.ConfigTypePath(coord.UserConfigs)+"/"); ok {
			users[name], _ = coord.DecodeConfig(data) // a damaged one has no password
		}
	}
	if cfg.InitialUsers == "" || len(users) == 0 {
		return nil
	}
	initial, _, _ := config.ReadProperties(cfg.InitialUsers) // a cluster with users does not need the file
	for _, name := range slices.Sorted(maps.Keys(initial)) {
		if users[coord.SanitizeName(name)][scram.SHA512.Name] != initial[name] {
			notes = append(notes, fmt.Sprintf("Users and passwords come from the backup, so the initial password "+
				"for %s will not work. Put that of the lost cluster into admin.properties, or set a new one: "+
				"docs/guide/backup.md#prepare-the-hosts", name))
		}
	}
	return notes
}

func notesOnSkipped(n bucket.Nodes, p *archive.Point) []string {
	skipped := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Topics)), func(name string) bool {
		settings, _ := n.TopicSettings(name, p.Topics[name].ID) // in doubt it was copied
		return !bucket.IsSkipped(name, settings)
	})
	if len(skipped) == 0 {
		return nil
	}
	return []string{"These topics had bucket.copy=false, and are restored without records: " + strings.Join(skipped, ", ") +
		"."}
}
