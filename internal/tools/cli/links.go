package cli

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"klamm/internal/tools/ops"
)

// linkTools creates links with the names of Kafka's tools, so that scripts use klamm instead.
func linkTools(in *input) (*result, error) {
	n, err := createLinks(in.args[0], in.root.Commands())
	return done(said(n, "Created %s in %s. Put it before Kafka's own tools in PATH.", ops.Plural(n, "link"), in.args[0]), err)
}

// createLinks creates the missing links and returns their number. It creates none if another file has one of the names.
func createLinks(dir string, all []*cobra.Command) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	var missing []string
	for _, x := range all {
		path := filepath.Join(dir, x.Name())
		if target, _ := os.Readlink(path); x.GroupID != kafkaGroup || target == self {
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
