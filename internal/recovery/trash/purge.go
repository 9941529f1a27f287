package trash

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
)

// Purge is the request of a client to remove a deleted topic permanently before its retention ends. It contains the
// topic id, because several deleted topics may have had the same name.
type Purge struct {
	TopicID string
	// Sees and Deletes report whether the client may DESCRIBE or DELETE a topic.
	Sees, Deletes func(topic string) bool
	Principal     string
	Client        string // address
}

// Purge removes a deleted topic. It returns the topic's name if the client may see it, also with an error.
func (t *Trash) Purge(ctx context.Context, r Purge) (topic string, err error) {
	topics, err := coord.ReadTrashNodes(ctx, t.o.Store, r.TopicID)
	if err != nil {
		return "", err
	}
	if len(topics) == 0 || !r.Sees(topics[0].Topic) {
		return "", &klammapi.Refusal{Status: http.StatusNotFound,
			Text: "no deleted topic has this id; it may have been purged already"}
	}
	return topics[0].Topic, t.purgeTopic(ctx, r, topics[0])
}

func (t *Trash) purgeTopic(ctx context.Context, r Purge, topic coord.TrashNode) error {
	switch {
	case !r.Deletes(topic.Topic):
		return &klammapi.Refusal{Status: http.StatusForbidden, Text: "the ACLs do not allow you to delete topic " + topic.Topic}
	case t.o.Locked:
		return &klammapi.Refusal{Status: http.StatusForbidden,
			Text: fmt.Sprintf("log.trash.locked is on: nobody can purge deleted topics early. %s will be purged at %s",
				topic.Topic, time.UnixMilli(topic.UntilMs).UTC().Format(time.RFC3339))}
	case topic.RestoredAs != "":
		return &klammapi.Refusal{Status: http.StatusConflict, Text: "the topic was restored as " + topic.RestoredAs}
	}
	purged, err := coord.PurgeTrash(ctx, t.o.Store, topic)
	if err == nil && !purged {
		err = &klammapi.Refusal{Status: http.StatusConflict,
			Text: fmt.Sprintf("topic %s is part of a running restore, or was just restored or purged", topic.Topic)}
	}
	if err == nil {
		t.o.Log.Warn("purged a deleted topic on request; it can no longer be restored", "topic", topic.Topic, "id",
			topic.TopicID, "by", r.Principal, "client", r.Client)
	}
	return err
}
