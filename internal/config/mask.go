package config

import (
	"strings"

	"klamm/internal/base/lazy"
)

// A field may have single spaces and colons between words, but nothing that begins a comment or another entry.
var maskForm = lazy.Regexp(`^[a-zA-Z0-9._*?-]+:[^\s"';:]+(?:[ :][^\s"';:#/!][^\s"';:]*)*$`)

// checkMasks refuses entries of web.mask that would hide nothing.
func (c *checker) checkMasks() {
	entries, _ := c.values["web.mask"].([]string)
	for _, e := range entries {
		_, field, _ := strings.Cut(e, ":")
		switch {
		case !maskForm().MatchString(e), strings.Contains(field, " ") && strings.Contains(field, ":"):
			c.fault("web.mask", "%q is not of the form topic:field, such as orders:card.*: separate entries by commas, without quotes, and put a comment on a line of its own", e)
		case strings.HasPrefix(field, "$."), strings.HasPrefix(field, "."), strings.HasSuffix(field, "."), strings.Contains(field, "[*]"), strings.Contains(field, "[]"):
			c.fault("web.mask", "%q would hide nothing: write only the names of the fields with dots between them, also for fields in arrays, such as orders:items.card", e)
		}
	}
}
