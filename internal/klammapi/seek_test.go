package klammapi

import "testing"

// The command of an undo is copied into a shell, so a group's name must stay one word in it.
func TestSeekCommandsKeepTheOffsets(t *testing.T) {
	offsets := Offsets{}
	offsets.Add("orders", 0, 50)
	offsets.Add("orders", 1, NoOffset)
	const text = `{"orders":{"0":50,"1":-1}}`
	for group, want := range map[string]string{
		"billing":   `klamm group seek billing --to '` + text + `'`,
		"a'; rm -r": `klamm group seek 'a'\''; rm -r' --to '` + text + `'`,
	} {
		command := SeekCommand(group, offsets.String())
		if command != want || OffsetsOf(command, group) != text || OffsetsOf(command, "other") != "" {
			t.Errorf("%s: %s has %q", group, command, OffsetsOf(command, group))
		}
	}
	if got := OffsetsOf("klamm topic delete billing", "billing"); got != "" {
		t.Errorf("another command has the offsets %q", got)
	}
}
