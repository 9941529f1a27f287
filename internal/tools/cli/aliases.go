package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Commands and options have the names of Kafka's tools. Their aliases are rpk's names, or words that people try first.

var nounAliases = map[string][]string{
	"acl": {"acls"}, "broker": {"brokers"}, "config": {"configs"}, "context": {"contexts"}, "deletion": {"deletions"},
	"group": {"groups"}, "log": {"logs"}, "partition": {"partitions"}, "quota": {"quotas"}, "topic": {"topics"},
	"client": {"clients"}, "txn": {"transaction", "transactions"}, "user": {"users"}, "backup": {"bucket"},
	"schema": {"schemas"}, "connect": {"connector", "connectors"}, "rule": {"rules"},
}

// verbAliases has the aliases of a verb below any noun, and those of single commands.
var verbAliases = map[string][]string{
	"list":     {"ls"},
	"describe": {"show", "get"},
	"delete":   {"rm"},

	"acl create":           {"add"},
	"acl delete":           {"remove"},
	"broker decommission":  {"remove"},
	"cluster describe":     {"info", "metadata"},
	"config set":           {"alter"},
	"group delete-offsets": {"offset-delete", "forget"},
	"group reset-offsets":  {"seek"},
	"quota list":           {"describe"},
	"quota set":            {"alter"},
	"reassign plan":        {"generate"},
	"reassign start":       {"execute"},
	"reassign status":      {"list"},
	"schema add":           {"create", "register"},
	"schema show":          {"describe", "get"},
	"topic alter":          {"alter-config", "set"},
	"user password":        {"update"},
}

// elsewhere has words that users expect below another noun, or that would do something else under the same name.
var elsewhere = map[string]string{
	"alter":          "klamm topic alter",
	"decommission":   "klamm broker decommission",
	"delete-records": "klamm topic truncate",
	"describe":       "klamm topic describe",
	"dump":           "klamm log dump",
	"grow":           "klamm topic alter --partitions",
	"lag":            "klamm group list",
	"logdirs":        "klamm log dirs",
	"move":           "klamm reassign plan",
	"purge":          "klamm topic truncate",
	"recommission":   "klamm broker decommission --cancel",
	"recover":        "klamm undo NAME",
	"registry":       "klamm schema",
	"reset":          "klamm group reset-offsets",
	"reset-offsets":  "klamm group reset-offsets",
	"restore":        "klamm undo NAME",
	"security":       "klamm acl or klamm user",
	"trim-prefix":    "klamm topic truncate",
	"undelete":       "klamm undo NAME",
	"watch":          "klamm deletion list --watch",
}

// ownOptionName accepts Kafka's name for --brokers, which its users type from habit.
func ownOptionName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "bootstrap-server" {
		name = "brokers"
	}
	return pflag.NormalizedName(name)
}

// alias gives an option more names, which its description lists.
func alias(f *pflag.FlagSet, name string, others ...string) {
	o := f.Lookup(name)
	o.Usage += "; also --" + strings.Join(others, ", --")
	for _, other := range others {
		f.AddFlag(&pflag.Flag{Name: other, Value: aliasValue{o.Value, o}, DefValue: o.DefValue,
			NoOptDefVal: o.NoOptDefVal, Hidden: true})
	}
}

type aliasValue struct {
	pflag.Value
	of *pflag.Flag
}

// Set implements pflag.Value.
func (a aliasValue) Set(text string) error {
	a.of.Changed = true
	return a.Value.Set(text)
}

// firstAsOption lets a command take its first argument as --topic or --group, as Kafka's tools do. It returns the
// function that completes the arguments.
func (c Command) firstAsOption(f *pflag.FlagSet) func(args []string) []string {
	var first []string
	for _, name := range []string{"topic", "group"} {
		if !strings.HasPrefix(strings.TrimPrefix(c.Args, "["), strings.ToUpper(name)) {
			continue
		}
		f.Func(name, "", func(value string) error {
			if first != nil && first[0] != value { // the completion parses each option twice
				return errors.New("the option takes one " + name)
			}
			first = []string{value}
			return nil
		})
		f.Lookup(name).Hidden = true
	}
	return func(args []string) []string { return slices.Insert(slices.Clone(args), 0, first...) }
}

// below returns a command for a second place, which the help does not list.
func (c Command) below(noun string) Command {
	c.Example = strings.ReplaceAll(c.Example, "klamm "+c.Path, "klamm "+noun+" "+c.Path)
	c.Path, c.Hidden = noun+" "+c.Path, true
	return c
}
