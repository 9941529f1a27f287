package replica

import (
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/record"
	"klamm/internal/storage/commitlog"
)

// validatesSchemas reports whether the settings of a topic for schemas apply to a request.
func (req *AppendRequest) validatesSchemas(topic string) bool {
	return req.Schemas.Validator != nil && !cluster.IsInternalOrSchemas(topic)
}

// validateSchemas refuses a checked batch unless its schemas are those of its topic. It may wait for the registry, so
// the caller must not hold locks.
func (req *AppendRequest) validateSchemas(part *AppendPartition, checked *commitlog.Checked) {
	refs, cfg := checked.Schemas()
	if refs == nil {
		return
	}
	switch reasons, e := req.Schemas.Check(part.TP.Topic, cfg, refs); {
	case e.Failed():
		checked.Refuse(&record.ValidationError{Code: e.Code, Message: e.Message})
	case len(reasons) > 0:
		checked.Refuse(refs.Refusal(part.Records, reasons, req.Pace))
	}
}
