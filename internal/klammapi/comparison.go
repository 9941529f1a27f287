package klammapi

// ClockPath returns a Clock. Brokers ask each other for it.
const ClockPath = "/clock"

// Clock is the time of a broker, in milliseconds since 1970.
type Clock struct {
	Broker int32 `json:"broker"`
	WallMs int64 `json:"wallMs"`
	JumpMs int64 `json:"jumpMs,omitempty"` // see Comparison
}

// Comparison is what a broker has found by comparing itself with the others. It is zero if all agree.
type Comparison struct {
	Differences
	// JumpMs is a recent step of its own clock that no other broker confirms.
	JumpMs int64 `json:"jumpMs,omitempty"`
	// Awaited are the brokers for whose clocks its deletions by age wait.
	Awaited Brokers `json:"awaited,omitempty"`
}

// Differences is the part of a Comparison that all brokers find.
type Differences struct {
	// Defaults has the settings that differ, with the brokers that have each value.
	Defaults map[string]map[string]Brokers `json:"defaults,omitempty"`
	// Unreadable are the brokers whose settings are unknown.
	Unreadable Brokers `json:"unreadable,omitempty"`
	// AheadMs has how far each clock is ahead of this broker's, if any two differ.
	AheadMs map[int32]int64 `json:"aheadMs,omitempty"`
	// Down are the brokers that count as they were last seen, if there is a difference.
	Down Brokers `json:"down,omitempty"`
}
