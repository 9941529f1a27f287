package group

import (
	"fmt"

	"klamm/internal/protocol/cluster"
)

// Refusal returns the result for a request that no core can process, because the coordinator is on another broker or
// not ready. It has the type in the request's comment.
func Refusal(r Request, code cluster.ErrorCode) any {
	switch e := r.(type) {
	case Join:
		return JoinResult{Err: code, Generation: -1, MemberID: e.MemberID}
	case Sync:
		return SyncResult{Err: code}
	case Heartbeat, DeleteGroup:
		return ErrorResult{code}
	case Leave:
		return LeaveResult{Err: code}
	case Commit:
		return commitError(e, code)
	case FetchOffsets:
		return FetchOffsetsResult{Err: code}
	case Describe:
		return Description{Err: code, Group: e.Group}
	case List:
		return ListResult{Err: code}
	case DeleteOffsets:
		return DeleteOffsetsResult{Err: code}
	case CollectStats:
		return Stats{}
	case KindRequest:
		return e.Refusal(code)
	}
	panic(fmt.Sprintf("group: no refusal for %T", r))
}

// whileLoading returns the result for a request during a load.
func whileLoading(r Request) any {
	switch r.(type) {
	case Heartbeat:
		// As in Kafka, members stay alive while their group is being loaded: accept the heartbeat.
		return Refusal(r, cluster.None)
	case Sync:
		// The rebalance of this request is lost. As in Kafka, this code makes the member join again without another
		// search for the coordinator. Unlike COORDINATOR_LOAD_IN_PROGRESS, old clients know it.
		return Refusal(r, cluster.RebalanceInProgress)
	}
	return Refusal(r, cluster.CoordinatorLoadInProgress)
}

// tokenOf returns the token of a request.
func tokenOf(r Request) Token {
	switch e := r.(type) {
	case Join:
		return e.Token
	case Sync:
		return e.Token
	case Heartbeat:
		return e.Token
	case Leave:
		return e.Token
	case Commit:
		return e.Token
	case FetchOffsets:
		return e.Token
	case Describe:
		return e.Token
	case List:
		return e.Token
	case DeleteGroup:
		return e.Token
	case DeleteOffsets:
		return e.Token
	case CollectStats:
		return e.Token
	case KindRequest:
		return e.ReplyToken()
	}
	panic(fmt.Sprintf("group: %T has no token", r))
}

// GroupID implements Request.
func (e Join) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Join) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e Sync) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Sync) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e Heartbeat) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Heartbeat) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e Leave) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Leave) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e Commit) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Commit) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e FetchOffsets) GroupID() string { return e.Group }

// WithToken implements Request.
func (e FetchOffsets) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e Describe) GroupID() string { return e.Group }

// WithToken implements Request.
func (e Describe) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e DeleteGroup) GroupID() string { return e.Group }

// WithToken implements Request.
func (e DeleteGroup) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (e DeleteOffsets) GroupID() string { return e.Group }

// WithToken implements Request.
func (e DeleteOffsets) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (List) GroupID() string { return "" }

// WithToken implements Request.
func (e List) WithToken(t Token) Request { e.Token = t; return e }

// GroupID implements Request.
func (CollectStats) GroupID() string { return "" }

// WithToken implements Request.
func (e CollectStats) WithToken(t Token) Request { e.Token = t; return e }
