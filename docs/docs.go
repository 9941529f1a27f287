// Package docs has the manual, so that the console can show that of its own release without a network.
package docs

import "embed"

// Index is the page that lists all others in their order.
const Index = "README.md"

// Pages has the Markdown files, such as guide/backup.md.
//
//go:embed README.md guide/*.md reference/*.md internals/*.md
var Pages embed.FS

// Images has the pictures of the pages, such as images/cluster.svg.
//
//go:embed images
var Images embed.FS
