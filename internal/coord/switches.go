package coord

// EnginePath is the record that says whether a store counts, and where the state is otherwise (package move). A cluster
// gets it with its first move. It may contain passwords.
const EnginePath = KlammPath + "/engine"

// Switcher is implemented by stores whose engine can be replaced while they are in use.
type Switcher interface {
	// Switches returns how often that has happened. Change ids, sequence numbers and session ids from before a switch
	// cannot be compared with those after it.
	Switches() int64
}

// SwitchesOf returns the result of Switches, or 0 if the store keeps its engine.
func SwitchesOf(s Store) int64 {
	if switcher, ok := s.(Switcher); ok {
		return switcher.Switches()
	}
	return 0
}
