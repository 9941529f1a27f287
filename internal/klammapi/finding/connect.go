package finding

import (
	"cmp"
	"fmt"
	"strings"

	"klamm/internal/base/shell"
	"klamm/internal/klammapi"
)

func (s State) connectFindings() (out []Finding) {
	for _, cluster := range s.Connect.Clusters {
		if cluster.Deserted() {
			if out = append(out, desertedFinding(cluster)); cluster.MirrorMaker {
				continue
			}
		}
		for _, c := range cluster.Connectors {
			failure := c.Failure()
			if failure == nil {
				continue
			}
			cause := "Its worker has reported no cause."
			if failure.Cause != "" {
				cause = "The cause: " + strings.TrimSuffix(failure.Cause, ".") + "."
			}
			out = append(out, Finding{Code: "connector-failed", Severity: Warning, Subject: "connector " + c.Name,
				What: c.WhatFailed(), Means: cause,
				Ends: "Connect does not retry it, so remove the cause and restart it. `klamm connect describe` has the stack trace.",
				Next: cmp.Or(c.Restart, cluster.RestartAdvice())})
		}
	}
	if len(s.Connect.Unknown) > 0 {
		out = append(out, Finding{Code: "connectors-unknown", Severity: Info, Subject: "cluster",
			What: "The state of some connectors is unknown.", Means: strings.Join(s.Connect.Unknown, " "),
			Next: "klamm connect list"})
	}
	return out
}

func desertedFinding(c klammapi.ConnectCluster) Finding {
	f := Finding{Code: "connect-without-workers", Severity: Warning, Subject: "topic " + c.StatusTopic,
		What: fmt.Sprintf("No Kafka Connect worker runs the %s in %s.", klammapi.Plural(len(c.Connectors), "connector"),
			c.StatusTopic),
		Means: "None of the workers in the status topic is a member of a group here, so the connectors are not running.",
		Ends:  "Start a worker. If this Connect cluster is no longer used, delete its status topic.",
		Next:  shell.Command("klamm connect list", shell.Option("--status-topic", c.StatusTopic))}
	if c.MirrorMaker { // it is stopped at the end of each migration
		f.Severity = Info
	}
	return f
}
