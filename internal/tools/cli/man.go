package cli

import (
	"os"
	"time"

	"github.com/spf13/cobra/doc"
)

// manDate is the date in the man pages. It is fixed, so that equal sources create equal pages.
var manDate = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// writeManPages writes a man page for each command.
func writeManPages(in *input) (*result, error) {
	dir := in.args[0]
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	err := doc.GenManTree(in.root, &doc.GenManHeader{Title: "KLAMM", Section: "1", Source: "klamm", Manual: "klamm", Date: &manDate}, dir)
	return done(said(dir, "Wrote the man pages into %s. Read them: man -l %[1]s/klamm-topic.1", dir), err)
}
