package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
)

// asksCluster is the annotation of the commands that act on the cluster of -b and -c.
const asksCluster = "asksCluster"

// hint matches the beginning of a command in a sentence: one or two words, and a third that may be a name.
var hint = lazy.Regexp(`\bklamm ([a-z]+)( [a-z][a-z-]*)?( '?-[^\s=]+)?`)

// aimHints makes the commands in a text ready for pasting. They get the options by which this run has named its
// cluster, because they would otherwise act on that of the current context.
func aimHints(root *cobra.Command, text string) string {
	if !strings.Contains(text, "klamm ") {
		return text
	}
	return withOptions(root, givenOptions(root), text)
}

// givenOptions returns the options by which this run has named its cluster, with a space after each.
func givenOptions(root *cobra.Command) (options string) {
	for _, name := range []string{"context", "brokers", "command-config"} {
		if o := root.PersistentFlags().Lookup(name); o.Value.String() != "" {
			spelling := "--" + name
			if o.Shorthand != "" {
				spelling = "-" + o.Shorthand
			}
			options += spelling + " " + shell.Word(o.Value.String()) + " "
		}
	}
	return options
}

// withOptions inserts options into those commands in a text that act on a cluster.
func withOptions(root *cobra.Command, options, text string) string {
	aim := func(found string) string {
		words := hint().FindStringSubmatch(found)
		cmd, rest, err := root.Find(strings.Fields(words[1] + words[2]))
		if err != nil || cmd.Annotations[asksCluster] == "" {
			return found
		}
		if name := strings.TrimLeft(words[3], " '"); len(rest) == 0 && name != "" && !isOption(cmd, name) {
			words[3] = " --" + words[3] // the name of a topic or group that begins with a dash
		}
		if len(rest) == 0 && words[2] != "" { // audit entries have the verbs that every release knows
			words[2] = " " + cmd.Name()
		}
		return "klamm " + options + words[1] + words[2] + words[3]
	}
	var out strings.Builder
	end := 0
	for _, at := range hint().FindAllStringIndex(shell.MaskQuoted(text), -1) {
		out.WriteString(text[end:at[0]] + hint().ReplaceAllStringFunc(text[at[0]:at[1]], aim))
		end = at[1]
	}
	return out.String() + text[end:]
}

// isOption reports whether a word that begins with a dash is an option of the command.
func isOption(cmd *cobra.Command, word string) bool {
	word = strings.TrimRight(word, ".,;:?)`")
	if name, long := strings.CutPrefix(word, "--"); long {
		return name == "" || name == "help" || cmd.Flag(name) != nil
	}
	name := word[1:]
	return name == "" || len(name) == 1 && (cmd.Flags().ShorthandLookup(name) != nil || cmd.Root().PersistentFlags().ShorthandLookup(name) != nil)
}

// aimed is aimHints for the present run.
func (e Env) aimed(text string) string {
	if e.root == nil {
		return text
	}
	return aimHints(e.root, text)
}

// aimedForAdministrator is aimed for the commands that grant what this run was denied. They name the cluster by an
// address, because this run's context and client properties have the credentials that were refused.
func (e Env) aimedForAdministrator(text string) string {
	option := func(name string) string { return e.root.PersistentFlags().Lookup(name).Value.String() }
	in := input{Env: e}
	in.contextName, in.brokers, in.commandConfig = option("context"), option("brokers"), option("command-config")
	at, _ := in.cluster() // the command has connected with it
	brokers := brokerList(at.Brokers)
	if at.CommandConfig == "" || givenOptions(e.root) == "" || len(brokers) == 0 {
		return e.aimed(text)
	}
	return withOptions(e.root, "-b "+shell.Word(brokers[0])+" ", text)
}
