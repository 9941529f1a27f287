package clients

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/telemetry"
	"klamm/internal/broker/telemetry/telemetrytest"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/record"
	"klamm/internal/protocol/wire"
)

func TestRecordsGivenUpAreAProblemForFiveMinutes(t *testing.T) {
	withRig(t, func(r *rig) {
		conn := r.connect("shop", "till-1")
		push := func(records float64) {
			payload := telemetrytest.Payload(telemetrytest.Delta(klammapi.RecordsGivenUp, records))
			values, _ := telemetry.Decode(payload, record.None, len(payload))
			r.serve(conn, kmsg.NewPtrPushTelemetryRequest(), func(req *wire.Request) {
				NotePush(req, values)
				req.Respond(req.Msg.ResponseKind(), 0)
			})
		}
		push(0)
		r.wantNoProblem("without lost records")
		push(3)
		push(4)
		r.wantProblem("failed to deliver 7 records", "delivery.timeout.ms")
		r.pass(5 * time.Minute)
		push(0)
		r.wantNoProblem("after five minutes")
		report := r.All(klammapi.ClientsQuery{}, Everyone()).Clients[0]
		if report.Reported[klammapi.RecordsGivenUp] != 7 || !report.IsIdle() {
			t.Errorf("the count must stay, and a push is no work: %+v", report)
		}
	})
}
