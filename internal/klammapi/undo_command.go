package klammapi

import (
	"klamm/internal/base/lazy"
	"klamm/internal/base/shell"
)

// undoVerb matches the names that would be taken for a verb of klamm undo.
var undoVerb = lazy.Regexp(`^(list|ls|apply|purge)($|[^a-z-])`)

// UndoCommand returns the command that looks for the ways back of a topic or a group.
func UndoCommand(name string) string {
	if undoVerb().MatchString(name) {
		return shell.Command("klamm undo --", name)
	}
	return shell.Command("klamm undo", name)
}

// UndoApplyCommand returns the command that applies an undo entry.
func UndoApplyCommand(id string) string { return shell.Command("klamm undo apply", id) }
