package klammapi

// SettingsReport has the settings of a broker that do not count as they were written. It never has a secret.
type SettingsReport struct {
	File       string              `json:"file,omitempty"` // its path on the broker's machine
	Overridden []OverriddenSetting `json:"overridden,omitempty"`
	Unknown    []UnknownSetting    `json:"unknown,omitempty"`
	// Pending are the keys whose values a restart would change, because the file was edited.
	Pending []string `json:"pending,omitempty"`
	// Faults are the reasons why the broker would not start with the present file.
	Faults []string `json:"faults,omitempty"`
}

// PlacedSetting is a setting in one of the places that can have it.
type PlacedSetting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
	// Place is ForAllBrokers, ForThisBroker, or a static one: "server.properties:12", "environment NAME" or "--override".
	Place string `json:"place"`
}

// String returns the setting and its place.
func (s PlacedSetting) String() string {
	switch s.Place {
	case ForAllBrokers:
		s.Place = "set for all brokers"
	case ForThisBroker:
		s.Place = "set for the broker alone"
	}
	return s.Key + "=" + s.Value + " (" + s.Place + ")"
}

// The places of dynamic settings.
const (
	ForAllBrokers = "all brokers"
	ForThisBroker = "broker"
)

// OverriddenSetting is a setting without effect, because one with another value has precedence.
type OverriddenSetting struct {
	PlacedSetting
	By PlacedSetting `json:"by"`
}

// UnknownSetting is a key that neither klamm nor Kafka has.
type UnknownSetting struct {
	Key   string `json:"key,omitempty"` // "" if it may be a part of a password
	Place string `json:"place"`
	// Meant is the key that it stands for almost certainly, unless that is set, too.
	Meant string `json:"meant,omitempty"`
}
