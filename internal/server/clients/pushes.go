package clients

import (
	"klamm/internal/broker/telemetry"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/wire"
)

// NotePush counts the events in the metrics that a client has pushed. Records that it has given up are a symptom.
func NotePush(r *wire.Request, values telemetry.Values) {
	w := watchOf(r)
	if w == nil {
		return
	}
	w.with(r, func(s *seen, now moment) {
		if s.events == nil {
			s.events = &telemetry.Counts{}
		}
		s.events.Add(values)
		// This is no reason to ask for leaders again, so the lookups stay: it may not reach them.
		if records := int64(values.Reported()[klammapi.RecordsGivenUp]); records > 0 {
			key := klammapi.SymptomKey{Kind: klammapi.GivesUp, Cause: klammapi.GivesUpRecords}
			s.addSymptom(occurrence{SymptomKey: key, host: w.conn.RemoteHost(), size: records}, now)
		}
	})
}

// addGauges adds the last values of their instances to the events that reports have.
func (g *Registry) addGauges(reports []klammapi.ClientReport) {
	var keys []klammapi.ClientKey
	for _, r := range reports {
		keys = append(keys, r.ClientKey)
	}
	gauges := g.o.Telemetry.Gauges(keys)
	for i, r := range reports {
		if worst := gauges[r.ClientKey]; worst != nil {
			reports[i].Reported = r.Reported.Join(worst.Reported())
		}
	}
}
