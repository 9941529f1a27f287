package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"klamm/internal/base/background"
	"klamm/internal/broker/registry"
	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// The methods of the calls of Registered. Like undoMethod, they are none of HTTP.
const (
	usesMethod     = "klamm uses"
	sureUsesMethod = "klamm sure uses"
)

// Registered asks the leader of _schemas; see registry.State.Registered. A former leader lacks the newest schemas. So a
// false can only be trusted with sure, which needs the metadata store.
func (c *Coordinator) Registered(ctx context.Context, uses []registry.Use, sure bool) ([]bool, error) {
	if !c.o.IsOn() {
		return c.registeredWhileOff(ctx, uses)
	}
	q := call{Method: usesMethod}
	if sure {
		q.Method = sureUsesMethod
	}
	q.body, _ = json.Marshal(uses) // it has only strings and numbers
	resp, err := c.route(ctx, q)
	if err != nil {
		return nil, err
	}
	var found []bool
	if resp.Status != http.StatusOK {
		var refused registry.Error
		_ = json.Unmarshal(resp.Body, &refused) // ResponseOf has encoded it
		return nil, &refused
	}
	if err := json.Unmarshal(resp.Body, &found); err != nil || len(found) != len(uses) {
		return nil, fmt.Errorf("unexpected response %.200q", resp.Body)
	}
	return found, nil
}

// decideUses is the other end of Registered.
func (c *Coordinator) decideUses(ctx context.Context, v *view, q call) registry.Outcome {
	var uses []registry.Use
	var found []bool
	err := json.Unmarshal(q.body, &uses)
	if err == nil {
		found, err = v.state.Registered(ctx, uses, c.callerOf(ctx, q))
	}
	if err != nil {
		return registry.Outcome{Response: registry.ResponseOf(err)}
	}
	body, _ := json.Marshal(found)
	return registry.Outcome{Response: klammapi.RegistryResponse{Status: http.StatusOK, Body: body},
		LacksID: q.Method == sureUsesMethod && slices.Contains(found, false)}
}

var (
	errOff = errors.New("no running broker has schema.registry.listen")

	validationTask = background.Task{Name: "validation of schemas",
		Effect: "The topic accepts any schema id until klamm's registry is on and has its schemas."}
)

// registeredWhileOff accepts all schemas if klamm's registry has never run. The topic then has its setting from the
// brokers of Confluent that klamm has replaced, and its schemas are in their registry. Its producers must not stop.
func (c *Coordinator) registeredWhileOff(ctx context.Context, uses []registry.Use) ([]bool, error) {
	var reads coord.Reads
	ids := reads.Presence(coord.SchemaIDPath)
	if err := reads.Do(ctx, c.o.Store); err != nil || ids.Exists() {
		return nil, errOff
	}
	for _, u := range uses {
		ended := func() bool { return c.o.IsOn() || !c.o.Config.LogConfig(u.Topic).Schemas.IsOn() }
		c.o.Replicas.Failures().NoteUntil(validationTask.Of(u.Topic, u.Topic), errOff, ended)
	}
	return slices.Repeat([]bool{true}, len(uses)), nil
}
