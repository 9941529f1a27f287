// Package budgets enforces bytes.max of the rules for topics.
//
// A budget is for the replicas on one broker, leaders and followers alike, so brokers need not agree on anything. A
// leader refuses producers while the budget on its own broker is used up. Nothing else is ever refused or deleted.
package budgets

import (
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"klamm/internal/config/topicrule"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
)

// recountAfter is the time for which a ledger counts. Only a recount sees what followers append, and what is deleted.
const recountAfter = time.Second

// Budgets has the use of all budgets on a broker. It is safe for concurrent use, and has no goroutine.
type Budgets struct {
	Broker cluster.BrokerID
	Rules  func() *topicrule.Set
	Sizes  iter.Seq2[string, int64] // the topic and the bytes of each replica; it must not block

	counting sync.Mutex
	ledger   atomic.Pointer[ledger]
}

// ledger is one count of all replicas, with the batches that were admitted since. Its maps are immutable.
type ledger struct {
	rules   *topicrule.Set
	at      time.Time
	byRule  map[string]*account
	byTopic map[string]*account // nil for a topic without a budget
}

type account struct {
	topicrule.Limit
	used atomic.Int64
}

func (b *Budgets) count(rules *topicrule.Set) *ledger {
	l := &ledger{rules, time.Now(), map[string]*account{}, map[string]*account{}}
	for pattern, limits := range rules.All() {
		if most := limits[topicrule.BytesMax]; most > 0 {
			l.byRule[pattern] = &account{Limit: topicrule.Limit{Rule: pattern, Key: topicrule.BytesMax, Value: most}}
		}
	}
	for topic, bytes := range b.Sizes {
		a := l.accountOf(topic)
		if l.byTopic[topic] = a; a != nil {
			a.used.Add(bytes)
		}
	}
	return l
}

func (l *ledger) accountOf(topic string) *account {
	if a, ok := l.byTopic[topic]; ok {
		return a
	}
	return l.byRule[l.rules.Of(topic, topicrule.BytesMax).Rule]
}

// current returns a ledger of the rules. While one caller renews an old ledger, the others go on with that.
func (b *Budgets) current(rules *topicrule.Set) *ledger {
	l := b.ledger.Load()
	switch {
	case l == nil || l.rules != rules:
		b.counting.Lock()
	case time.Since(l.at) < recountAfter || !b.counting.TryLock():
		return l
	}
	defer b.counting.Unlock()
	if next := b.ledger.Load(); next != l && next.rules == rules {
		return next
	}
	l = b.count(rules)
	b.ledger.Store(l)
	return l
}

// Admit counts the batch of a producer, or returns its refusal. A budget that is not used up takes a batch of any size.
//
// The code is that of a full disk, because all producers retry after it and keep their order.
func (b *Budgets) Admit(topic string, bytes int) cluster.APIError {
	rules := b.Rules()
	if !rules.HasBudgets() {
		return cluster.APIError{}
	}
	a := b.current(rules).accountOf(topic)
	if a == nil {
		return cluster.APIError{}
	}
	if used := a.used.Load(); used >= a.Value {
		return cluster.APIError{Code: cluster.KafkaStorageError, Message: fmt.Sprintf(
			"The budget is used up: %s, and its topics have %s on broker %d.", a.Limit, klammapi.Bytes(used), b.Broker)}
	}
	a.used.Add(int64(bytes))
	return cluster.APIError{}
}

// Used counts the bytes in each budget of some rules, by pattern.
func (b *Budgets) Used(rules *topicrule.Set) map[string]int64 {
	if !rules.HasBudgets() {
		return nil
	}
	used := map[string]int64{}
	for pattern, a := range b.count(rules).byRule {
		used[pattern] = a.used.Load()
	}
	return used
}
