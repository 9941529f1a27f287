package cli

import (
	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
)

func auditCommands() []Command {
	return []Command{
		{Path: "audit", Short: "Show the audit log: who changed what, and when", Example: "klamm audit -o wide",
			Long: "The list has the changes of all clients, also refused ones. The cluster keeps them for 90 days, in the\n" +
				"topic __klamm_audit. -o wide adds the commands that undo them.",
			Run: func(in *input) (*result, error) {
				log, err := auditlog.NewReader(in.client).Read(in, klammapi.ChangeQuery{Last: in.num("last")})
				if err != nil {
					return nil, err
				}
				changes := log.Changes
				if log.OnBrokers {
					in.note("This list only has the last 1000 changes of each running broker, because the audit topic is " +
						"off or waits for an upgrade. To keep all for 90 days: klamm config set brokers audit.topic.enable=true")
				}
				if len(changes) == 0 && log.Unread == nil {
					return said(changes, "The audit log has no changes that you may see."), nil
				}
				r := &result{data: changes}
				if in.Terminal && in.output != "wide" {
					r.rows = auditlog.FoldThrottles(changes)
				}
				return r, log.Unread
			},
			Flags: func(f *pflag.FlagSet) { f.IntP("last", "n", 50, "the newest N changes") }},
		openCommand(),
	}
}
