package finding

import (
	"fmt"

	"klamm/internal/klammapi"
)

func (s State) limitFindings() (out []Finding) {
	for _, b := range s.Brokers {
		for _, l := range b.Limits {
			out = append(out, limitFinding(b.ID, l))
		}
	}
	return out
}

func limitFinding(broker int32, l klammapi.Limit) Finding {
	amount := fmt.Sprintf("%d of %d", l.Used, l.Max)
	if l.InBytes {
		amount = fmt.Sprintf("%s of %s", klammapi.Bytes(l.Used), klammapi.Bytes(l.Max))
	}
	f := Finding{Code: "limit-near", Severity: Warning, Subject: fmt.Sprintf("broker %d, %s", broker, l.Name),
		What:  fmt.Sprintf("Broker %d uses %.0f %% of %s (%s).", broker, 100*l.Share(), l.Name, amount),
		Means: "At the limit, " + l.Effect + ".", Next: l.Remedy}
	if l.Reached {
		f.Code, f.Means = "limit-reached", "Now "+l.Effect+"."
		if l.Used < l.Max { // a single large request can be the reason
			f.Means = "A recent request did not fit. At the limit, " + l.Effect + "."
		}
	}
	if l.Kind != "" {
		f.What += " The largest part is for " + l.Kind + "."
	}
	if l.Client != "" {
		f.What += " The largest client is " + l.Client + "."
	}
	return f
}
