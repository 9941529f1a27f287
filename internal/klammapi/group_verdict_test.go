package klammapi

import (
	"cmp"
	"testing"
)

func TestJudge(t *testing.T) {
	const minute = Age(60_000)
	at := func(offset int64) Position { return Position{Topic: "orders", Partition: 3, Offset: offset} }
	record := func(offset int64) *Ahead { return &Ahead{Record: &offset} }
	open := func(age Age) *Ahead {
		return &Ahead{Transaction: &OpenTransaction{ID: "pay-1", Producer: 7, Offset: 105, Age: age}}
	}
	overtaken := func(d Age) *Rest { return &Rest{Position: at(104), For: d, IsOvertaken: true, HasMoved: true} }
	idle := func(d, usual Age) *Rest {
		return &Rest{Position: at(104), For: d, Idle: d, Usual: usual, HasMoved: true}
	}
	member := func(a *Ahead, r *Rest) Reading { return Reading{at(104), 900, MemberConsumer, a, r} }
	for name, c := range map[string]struct {
		Reading
		want    Motion
		isStuck bool
		text    string
	}{
		"a poison record": {member(record(104), overtaken(11*minute)), StandsAtRecord, true,
			"orders-3 has been stuck at offset 104 for 11 min"},
		"a poison record after a marker": {member(record(105), overtaken(5*minute)), StandsAtRecord, true,
			"orders-3 has been stuck at offset 105 for 5 min"},
		"a member that commits nothing": {member(record(104), idle(10*minute, 0)), StandsAtRecord, true, ""},
		"too early to tell": {member(record(104), overtaken(3*minute)), MotionUnknown, false,
			"orders-3 has been at offset 104 for 3 min"},
		"it has moved since the last sample": {Reading{at(105), 900, MemberConsumer, record(105), overtaken(11 * minute)},
			Moves, false, "orders-3 makes progress"},
		"it has gone back since the last sample": {Reading{at(90), 900, MemberConsumer, record(90), idle(0, 0)},
			MotionUnknown, false, ""},
		"an hourly job between its runs": {Reading{at(104), 900, NoConsumer, record(104), idle(0, 0)},
			HasNoMember, false, "orders-3 has no member"},
		"an hourly job that has just started": {member(record(104), idle(minute/2, 0)), Moves, false, ""},
		"a job with assign() that has ended": {Reading{at(104), 900, AssignConsumer, record(104), idle(14*minute, 0)},
			MotionUnknown, false, ""},
		"a consumer with assign() that gets on elsewhere": {
			Reading{at(104), 900, AssignConsumer, record(104), overtaken(6 * minute)}, StandsAtRecord, true, ""},
		"a job before its first rare commit":  {member(record(104), idle(8*minute, 0)), MotionUnknown, false, ""},
		"a job that commits every 20 minutes": {member(record(104), idle(19*minute, 20*minute)), Moves, false, ""},
		"that job after two missed commits":   {member(record(104), idle(40*minute, 20*minute)), StandsAtRecord, true, ""},
		"a member that is busy with other partitions": {member(record(104), &Rest{Position: at(104), For: 90 * minute}),
			MotionUnknown, false, ""},
		"only markers, aborted or compacted records": {member(&Ahead{}, idle(60*minute, 0)), Moves, false, ""},
		"a quiet partition with a new record":        {member(record(104), idle(0, 0)), Moves, false, ""},
		"nothing to read":                            {Reading{at(104), 104, MemberConsumer, nil, nil}, Moves, false, ""},
		"a new coordinator": {member(record(104), nil), MotionUnknown, false,
			"it is not known whether orders-3 makes progress"},
		"a new coordinator after one sample": {member(record(104), &Rest{Position: at(104)}), MotionUnknown, false, ""},
		"the leader does not answer":         {member(nil, overtaken(11*minute)), MotionUnknown, false, ""},
		"no leader":                          {Reading{at(104), -1, MemberConsumer, nil, nil}, MotionUnknown, false, ""},
		"beyond the end":                     {Reading{at(104), 50, MemberConsumer, nil, nil}, MotionUnknown, false, ""},
		"a rebalance": {Reading{at(104), 900, ConsumerUnknown, record(104), overtaken(11 * minute)},
			MotionUnknown, false, ""},
		"no commit": {Reading{at(-1), 900, MemberConsumer, record(0), nil}, MotionUnknown, false, ""},
		"a young transaction": {member(open(2000), nil), WaitsForTransaction, false,
			"orders-3 waits at offset 105 for transaction pay-1, open for 2 s"},
		"an old transaction":             {member(open(9*minute), nil), WaitsForTransaction, true, ""},
		"a transaction before no commit": {Reading{at(-1), 900, MemberConsumer, open(1), nil}, WaitsForTransaction, false, ""},
	} {
		got := Judge(c.Reading)
		if got.Motion != c.want || got.IsStuck() != c.isStuck || got.String() != cmp.Or(c.text, got.String()) {
			t.Errorf("%s: %s, stuck: %t: %s", name, got.Motion, got.IsStuck(), got)
		}
	}
}
