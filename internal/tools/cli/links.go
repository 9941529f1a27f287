package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"klamm/internal/klammapi"
	"klamm/internal/tools/ops"
)

// linkTools creates links with the names of Kafka's tools, so that scripts use klamm instead.
func linkTools(in *input) (*result, error) {
	n, taken, err := createLinks(in.args[0], in.root.Commands())
	if len(taken) > 0 {
		in.note("These names belong to other files, and have no link: %s.", strings.Join(taken, ", "))
	}
	return done(said(n, "Created %s in %s. Put it before Kafka's own tools in PATH.", klammapi.Plural(n, "link"), in.args[0]), err)
}

// createLinks creates the missing links and returns their number. Each tool has Apache's name, and Confluent's without
// .sh. It creates no link if another file has one of Apache's names, and returns those of Confluent that are taken.
func createLinks(dir string, all []*cobra.Command) (created int, taken []string, _ error) {
	self, err := os.Executable()
	if err != nil {
		return 0, nil, err
	}
	var missing []string
	for _, x := range all {
		if x.GroupID != kafkaGroup {
			continue
		}
		for _, name := range slices.Compact([]string{x.Name(), strings.TrimSuffix(x.Name(), ".sh")}) {
			path := filepath.Join(dir, name)
			target, _ := os.Readlink(path)
			switch _, err := os.Lstat(path); {
			case target == self:
			case err != nil:
				missing = append(missing, path)
			case name != x.Name():
				taken = append(taken, name)
			default:
				return 0, nil, &ops.Error{Text: path + " exists already, and is not a link to this klamm",
					Next: "Remove it, or choose another directory."}
			}
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return 0, nil, err
	}
	for _, path := range missing {
		if err := os.Symlink(self, path); err != nil {
			return 0, nil, err
		}
	}
	return len(missing), taken, nil
}
