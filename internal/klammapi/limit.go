package klammapi

// LimitWarnsFrom is the used share of a limit from which brokers report it.
const LimitWarnsFrom = 0.8

// Limit is a limit of a broker, with the numbers that the broker enforces.
type Limit struct {
	Name    string `json:"name"` // the setting, if there is one
	Used    int64  `json:"used"`
	Max     int64  `json:"max"`
	InBytes bool   `json:"inBytes,omitempty"`
	Reached bool   `json:"reached,omitempty"` // clients notice it
	Kind    string `json:"kind,omitempty"`    // what fills most of it
	Client  string `json:"client,omitempty"`  // the principal or address that uses the most
	Effect  string `json:"effect"`            // on clients when it is reached
	Remedy  string `json:"remedy"`
}

// Share returns the used part of the limit, 1 for all of it.
func (l Limit) Share() float64 {
	if l.Max <= 0 {
		return 0
	}
	return float64(l.Used) / float64(l.Max)
}

// IsNear reports whether an operator should know of the limit.
func (l Limit) IsNear() bool { return l.Reached || l.Share() >= LimitWarnsFrom }
