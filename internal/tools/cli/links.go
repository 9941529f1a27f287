package cli

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"klamm/internal/tools/ops"
)

// linksCommand creates links with the names of Kafka's tools, so that scripts use klamm instead.
func linksCommand(env Env, external []External) *cobra.Command {
	return &cobra.Command{Use: "links DIR", GroupID: ownGroup, Short: "Create links to klamm with the names of Kafka's tools", Args: oneDirectory("links", "/usr/local/bin"),
		RunE: func(_ *cobra.Command, args []string) error {
			n, err := createLinks(args[0], external)
			if err == nil {
				fmt.Fprintf(env.Stdout, "Created %s in %s. Put it before Kafka's own tools in PATH.\n", ops.Plural(n, "link"), args[0])
			}
			return err
		}}
}

// createLinks creates the missing links and returns their number. It creates none if another file has one of the names.
func createLinks(dir string, external []External) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	var missing []string
	for _, x := range external {
		path := filepath.Join(dir, x.Name)
		if target, _ := os.Readlink(path); !x.Kafka || target == self {
			continue
		}
		if _, err := os.Lstat(path); err == nil {
			return 0, &ops.Error{Text: path + " exists already, and is no link to this klamm", Next: "Remove it, or choose another directory."}
		}
		missing = append(missing, path)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, err
	}
	for _, path := range missing {
		if err := os.Symlink(self, path); err != nil {
			return 0, err
		}
	}
	return len(missing), nil
}

// oneDirectory checks the arguments of a command that takes a directory.
func oneDirectory(name, example string) cobra.PositionalArgs {
	c := command{path: name, args: "DIR", min: 1, max: 1, example: "klamm " + name + " " + example}
	return func(_ *cobra.Command, args []string) error { return c.checkArgs(args) }
}
