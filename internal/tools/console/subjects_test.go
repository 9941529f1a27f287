package console

import (
	"strings"
	"testing"
)

func TestEverySubjectHasItsPage(t *testing.T) {
	for _, s := range subjects {
		path, _, _ := strings.Cut(s.address, "#")
		if _, ok := views[path]; !ok && path != "/" && changeForms[path].read == nil {
			t.Errorf("%s: there is no page %s", s.name, path)
		}
	}
}
