package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Reference returns the help of all commands as Markdown.
func Reference(more ...Command) string {
	var b strings.Builder
	root := tree(Env{}, "", more)
	b.WriteString("| command | purpose |\n|---|---|\n")
	for _, cmd := range listed(root) {
		fmt.Fprintf(&b, "| [`%s`](#klamm-%[1]s) | %s |\n", cmd.Name(), markdown.Replace(cmd.Short))
	}
	b.WriteString("\n## Options of all commands\n")
	writeOptions(&b, root.PersistentFlags())
	for _, cmd := range listed(root) {
		writeCommand(&b, "##", cmd)
		for _, verb := range listed(cmd) {
			writeCommand(&b, "###", verb)
		}
	}
	return b.String()
}

// listed returns the commands below one, without the hidden ones and the parser's help for each shell.
func listed(parent *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(parent.Commands()), func(cmd *cobra.Command) bool {
		return cmd.Hidden || cmd.Name() == "help" || parent.Name() == "completion"
	})
}

var markdown = strings.NewReplacer("*", `\*`, "|", `\|`, "<", `\<`, "__", `\_\_`, `\`, `\\`)

func writeCommand(b *strings.Builder, level string, cmd *cobra.Command) {
	fmt.Fprintf(b, "\n%s %s\n\n", level, cmd.CommandPath())
	if cmd.Example == "" { // a noun
		fmt.Fprintf(b, "%s.\n", markdown.Replace(cmd.Short))
		if len(cmd.Aliases) > 0 {
			fmt.Fprintf(b, "Also `%s`.\n", strings.Join(cmd.Aliases, "`, `"))
		}
		return
	}
	fmt.Fprintf(b, "`%s %s`", cmd.Parent().CommandPath(), cmd.Use)
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(b, " (also `%s`)", strings.Join(cmd.Aliases, "`, `"))
	}
	examples := strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n")
	fmt.Fprintf(b, "\n\n%s\n\n```%s\n```\n", markdown.Replace(cmd.Long), examples)
	writeOptions(b, cmd.LocalFlags())
}

func writeOptions(b *strings.Builder, f *pflag.FlagSet) {
	if f.HasAvailableFlags() {
		b.WriteString("\n| option | meaning |\n|---|---|\n")
	}
	f.VisitAll(func(o *pflag.Flag) {
		if o.Hidden {
			return
		}
		value, meaning := pflag.UnquoteUsage(o)
		if value != strings.ToUpper(value) { // a type of Go
			value = "VALUE"
		}
		if value != "" && o.NoOptDefVal != "" {
			value = "[" + value + "]"
		}
		name := strings.TrimSpace("--" + o.Name + " " + value)
		if o.Shorthand != "" {
			name = "-" + o.Shorthand + ", " + name
		}
		if !slices.Contains([]string{"", "0", "0s", "-1", "false", "[]"}, o.DefValue) {
			meaning += " (default: " + o.DefValue + ")"
		}
		fmt.Fprintf(b, "| `%s` | %s |\n", name, markdown.Replace(meaning))
	})
}
