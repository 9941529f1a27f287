package cli

import (
	"github.com/spf13/pflag"

	"klamm/internal/klammapi"
	"klamm/internal/tools/auditlog"
)

func auditCommands() []Command {
	return []Command{
		{Path: "audit", Short: "Show the audit log: who changed what, and when", Example: "klamm audit -o wide",
			Long: "The list has the changes of all clients, also refused ones. Each broker remembers its last 1000. With audit.topic.enable=true, all brokers\n" +
				"also write them to the topic __klamm_audit, which keeps them for 90 days. -o wide adds the commands that undo them.",
			Run: func(in *input) (*result, error) {
				changes, err := auditlog.NewReader(in.client).Select(in, klammapi.ChangeQuery{Last: in.num("last")})
				if err == nil && len(changes) == 0 {
					return said(changes, "The brokers remember no changes."), nil
				}
				if err == nil {
					noteAuditLimit(in)
				}
				r := &result{data: changes}
				if in.Terminal && in.output != "wide" {
					r.rows = auditlog.FoldThrottles(changes)
				}
				return done(r, err)
			},
			Flags: func(f *pflag.FlagSet) { f.IntP("last", "n", 50, "the newest N changes") }},
		openCommand(),
	}
}

func noteAuditLimit(in *input) {
	switch stored, err := in.client.AuditStored(in); {
	case err != nil:
		in.note("This list may only have the last 1000 changes of each running broker: %v.", err)
	case !stored:
		in.note("This list only has the last 1000 changes of each running broker. To keep all for 90 days: " +
			"klamm config set brokers audit.topic.enable=true")
	}
}
