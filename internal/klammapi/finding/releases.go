package finding

import (
	"fmt"

	"klamm/internal/klammapi"
)

// releaseFindings reports brokers with an older release than others, or than the cluster's version asks for.
func (s State) releaseFindings() (out []Finding) {
	newest := s.Version.Newest()
	var running, away, tooOld klammapi.Brokers
	for _, b := range s.Version.Brokers {
		switch {
		case b.Supports >= max(newest.Supports, s.Version.Version):
		case b.Running && b.Supports < s.Version.Version:
			tooOld = append(tooOld, b.ID)
		case b.Running:
			running = append(running, b.ID)
		default:
			away = append(away, b.ID)
		}
	}
	release := newest.Release
	if s.Version.Version > newest.Supports {
		release = s.Version.Release
	}
	if len(tooOld) > 0 { // 0.1.0 and 0.2.0 do not check the version
		out = append(out, Finding{Code: "mixed-releases", Severity: Warning, Subject: "cluster",
			What:  fmt.Sprintf("A release older than klamm %s runs on %s.", release, tooOld.Named()),
			Means: "It does not support the cluster's version, and can misread or delete what the other brokers store.",
			Ends:  "Stop that release at once, and then upgrade it.", Next: "klamm cluster version"})
	} else if len(running) > 0 {
		out = append(out, Finding{Code: "mixed-releases", Severity: Warning, Subject: "cluster",
			What:  fmt.Sprintf("A release older than klamm %s runs on %s.", release, running.Named()),
			Means: "The features and formats of the newer release are off until all brokers run it.",
			Ends:  "Finish the upgrade.", Next: "klamm cluster version"})
	} else if len(away) > 0 && s.Version.Version < newest.Supports {
		out = append(out, Finding{Code: "mixed-releases", Severity: Info, Subject: "cluster",
			What:  fmt.Sprintf("The upgrade waits for %s, last seen with a release older than %s.", away.Named(), release),
			Means: "The features and formats of the newer release are not used yet.",
			Ends:  "Start each with the newer release, or remove it with klamm broker forget.",
			Next:  fmt.Sprintf("klamm broker describe %d", away[0])})
	}
	return out
}
