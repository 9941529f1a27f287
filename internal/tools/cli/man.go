package cli

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// manDate is the date in the man pages. It is fixed, so that equal sources create equal pages.
var manDate = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// manCommand writes a man page for each command.
func manCommand(env Env, root *cobra.Command) *cobra.Command {
	return &cobra.Command{Use: "man DIR", GroupID: ownGroup, Short: "Write man pages into a directory", Args: oneDirectory("man", "/usr/local/share/man/man1"),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			if err := doc.GenManTree(root, &doc.GenManHeader{Title: "KLAMM", Section: "1", Source: "klamm", Manual: "klamm", Date: &manDate}, args[0]); err != nil {
				return err
			}
			fmt.Fprintf(env.Stdout, "Wrote the man pages into %s. Read them: man -l %s/klamm-topic.1\n", args[0], args[0])
			return nil
		}}
}
