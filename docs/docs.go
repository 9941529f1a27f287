// Package docs has the manual, so that the console can show that of its own release without a network.
package docs

import "embed"

// Pages has the Markdown files, such as guide/backup.md.
//
//go:embed guide/*.md reference/*.md internals/*.md
var Pages embed.FS
