package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"klamm/internal/broker/group"
	"klamm/internal/broker/group/streams"
	"klamm/internal/broker/metadata"
	"klamm/internal/klammapi"
	"klamm/internal/protocol/cluster"
	"klamm/internal/protocol/wire"
	"klamm/internal/security/acl"
	"klamm/internal/server/clients"
)

// OffsetCommit, key 8, versions 1-10. It needs READ on the group and on each topic. Version 0, which stores offsets in
// ZooKeeper, is not served; Kafka 4 has dropped it, too. A partition that is not in this broker's metadata is
// UNKNOWN_TOPIC_OR_PARTITION; the group coordinator handles the others. With klammapi.LiveResetMember, it resets the
// offsets of a group that has members.
//
//	v1     the time of the commit, per partition
//	v2-v4  how long to keep the offsets; -1 for the broker's retention
//	v6     the leader epoch of the record before the offset
//	v7     static members
//	v8     flexible
//	v9     members of the consumer protocol, whose epoch stands for the generation; GROUP_ID_NOT_FOUND
//	v10    topic ids instead of names
func (h *Handlers) handleOffsetCommit(ctx context.Context, r *wire.Request) {
	req := r.Msg.(*kmsg.OffsetCommitRequest)
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	expires := int64(-1)
	if req.RetentionTimeMillis != -1 {
		expires = time.Now().UnixMilli() + req.RetentionTimeMillis
	}
	c := &offsetCommit{Commit: group.Commit{Group: req.Group, MemberID: req.MemberID, InstanceID: text(req.InstanceID), Generation: req.Generation,
		BeforeEpochs: req.Version < 9, ReportsUnknownGroup: req.Version >= 9 && !h.d.LikeKafka39}, h: h, r: r}
	c.Client, c.ByOperator = senderOf(r), req.Generation < 0 && isOperator(r)
	if req.Generation < 0 && req.MemberID == klammapi.LiveResetMember {
		c.MemberID, c.Live, c.ByOperator = "", true, true
	}
	c.checkGroup()
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		out := &resp.Topics[i]
		var refused cluster.ErrorCode
		t.Topic, refused = c.checkTopic(t.Topic, t.TopicID, req.Version >= 10)
		out.Topic, out.TopicID = t.Topic, t.TopicID
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		if known := c.topicNamed(t.Topic); known != nil && refused == cluster.None {
			n := min(len(t.Partitions), len(known.Partitions))
			c.Offsets, c.codes = slices.Grow(c.Offsets, n), slices.Grow(c.codes, n)
		}
		for j, p := range t.Partitions {
			out.Partitions[j].Partition = p.Partition
			c.add(group.CommitOffset{TopicPartition: cluster.TopicPartition{Topic: t.Topic, Partition: p.Partition}, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
				Metadata: text(p.Metadata), CommitTimestamp: p.Timestamp, ExpireTimestamp: expires, TopicID: t.TopicID},
				refused, &out.Partitions[j].ErrorCode)
		}
	}
	if !c.proceeds(resp) {
		return
	}
	c.commit(ctx, func(res group.CommitResult) {
		for i, code := range res.Errs {
			*c.codes[i] = int16(code)
		}
		if res.NeedsFetch {
			clients.NoteStalePosition(r, req.Group)
		}
		c.respond(resp)
	})
}

// senderOf identifies the sender of a request for the coordinator.
func senderOf(r *wire.Request) group.Client {
	return group.Client{ID: r.ClientID, Host: r.Conn.RemoteHost()}
}

// isOperator recognizes klamm's tools and Kafka's admin client. Their commits are offset resets, and they have no
// positions.
func isOperator(r *wire.Request) bool {
	software, _ := r.Conn.ClientSoftware()
	return software == wire.OwnSoftware || strings.HasPrefix(r.ClientID, "adminclient-")
}

// offsetCommit collects the offsets that a client may commit, with or without a transaction.
type offsetCommit struct {
	group.Commit
	h       *Handlers
	r       *wire.Request
	refused cluster.ErrorCode // for all partitions; None if the client may commit offsets of the group
	codes   []*int16          // the places in the response for the codes of Offsets
	missing []*int16          // those for partitions that do not exist

	topic *metadata.Topic // the last result of topicNamed
}

// topicNamed returns a topic of this broker's metadata, or nil.
func (c *offsetCommit) topicNamed(name string) *metadata.Topic {
	if c.topic == nil || c.topic.Name != name {
		c.topic, _ = c.h.d.Cache.Image().Topic(name)
	}
	return c.topic
}

func (c *offsetCommit) checkGroup() {
	if c.refused == cluster.None && !c.h.allowed(c.r, acl.Read, acl.Group, c.Group) {
		c.refused = cluster.GroupAuthorizationFailed
	}
}

// checkTopic returns the name of a topic, and the error of all its partitions or None.
func (c *offsetCommit) checkTopic(name string, id cluster.TopicID, byID bool) (string, cluster.ErrorCode) {
	isKnown := true
	if byID {
		name, isKnown = c.h.d.Cache.Image().TopicName(id)
	}
	switch {
	case c.refused != cluster.None:
		return name, c.refused
	case !isKnown:
		return name, cluster.UnknownTopicID
	case !c.h.allowed(c.r, acl.Read, acl.Topic, name):
		return name, cluster.TopicAuthorizationFailed
	}
	return name, cluster.None
}

// add adds an offset to the commit, or sets the error of its partition in the response.
func (c *offsetCommit) add(o group.CommitOffset, refused cluster.ErrorCode, code *int16) {
	topic, isAnnounced := c.topicNamed(o.Topic), false
	if topic != nil {
		_, isAnnounced = topic.Partition(o.Partition)
	}
	if !isAnnounced {
		refused = c.h.checkExists(o.TopicPartition, refused)
		topic = c.topicNamed(o.Topic) // it may have been announced since
	}
	if refused != cluster.None {
		*code = int16(refused)
		if refused == cluster.UnknownTopicOrPartition || refused == cluster.UnknownTopicID {
			c.missing = append(c.missing, code)
		}
		return
	}
	if topic != nil && o.TopicID.IsZero() {
		o.TopicID = topic.ID
	}
	if topic != nil && c.hasFormerEpoch(topic, &o) {
		o.LeaderEpoch = int32(cluster.NoLeaderEpoch)
	}
	c.Offsets, c.codes = append(c.Offsets, o), append(c.codes, code)
}

// hasFormerEpoch reports whether the leader epoch of an offset seems to be that of a deleted topic with the same name.
//
// Members commit their positions when they give up a deleted topic, and the next one may have the name by then. Java's
// consumer fetches that offset again, and ignores all metadata with a lower epoch. So it has no leader to ask, gets no
// error, and stands still until metadata.max.age.ms, even if the deleted topic returns. The offset itself stays,
// because this broker may only be late to learn of an election.
func (c *offsetCommit) hasFormerEpoch(topic *metadata.Topic, o *group.CommitOffset) bool {
	p, exists := topic.Partition(o.Partition)
	return exists && o.LeaderEpoch > int32(p.LeaderEpoch) && c.h.d.Cache.Image().FollowsOther(topic)
}

// checkExists returns refused, or the error of a partition that does not exist.
func (h *Handlers) checkExists(tp cluster.TopicPartition, refused cluster.ErrorCode) cluster.ErrorCode {
	if refused == cluster.None && !h.partitionExists(tp) {
		return cluster.UnknownTopicOrPartition
	}
	return refused
}

// respond sends the response. A member of a streams group does not get the usual error for a deleted topic: Java would
// repeat the commit for minutes, and the thread could not give up its tasks, for which an undo may wait. As in a reset,
// its transaction must abort, and other offsets of the topic are discarded.
func (c *offsetCommit) respond(resp wire.Response) {
	if c.missing == nil || c.Generation <= 0 {
		c.r.Respond(resp, 0)
		return
	}
	askGroup(c.h.d.Groups, c.r.Conn.Client(), streams.Exists{Group: c.Group}, func(exists bool) {
		code := cluster.None
		if c.Txn != nil {
			code = cluster.IllegalGeneration
		}
		for i := 0; exists && i < len(c.missing); i++ {
			*c.missing[i] = int16(code)
		}
		c.r.Respond(resp, 0)
	})
}

// proceeds reports whether there are offsets for the coordinator. If not, it has answered the request.
func (c *offsetCommit) proceeds(resp wire.Response) bool {
	if len(c.Offsets) == 0 {
		c.respond(resp)
		return false
	}
	return true
}
