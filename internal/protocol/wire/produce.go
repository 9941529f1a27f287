package wire

import "github.com/twmb/franz-go/pkg/kmsg"

// decodeProduce decodes a Produce request of any version. It does the same as kmsg with fewer allocations, and
// allocates nothing before it has checked the whole message. It omits topics without partitions, because the response
// has no place for them. It skips tagged fields, because no version defines any.
func decodeProduce(req *kmsg.ProduceRequest, body []byte) error {
	size, err := measureProduce(req.Version, body)
	if err != nil {
		return err
	}
	compact := req.Version >= 9
	version := req.Version
	r := reader{b: body}
	req.Default()
	req.Version = version
	if version >= 3 {
		if id, ok := r.str(compact); ok {
			s := string(id)
			req.TransactionID = &s
		}
	}
	req.Acks = r.int16()
	req.TimeoutMillis = r.int32()
	req.Topics = make([]kmsg.ProduceRequestTopic, 0, size.topics)
	partitions := make([]kmsg.ProduceRequestTopicPartition, 0, size.partitions)
	for n := r.length(compact); n > 0; n-- {
		var t kmsg.ProduceRequestTopic
		if version >= 13 {
			copy(t.TopicID[:], r.span(16))
		}
		var name []byte
		if version < 13 {
			name, _ = r.str(compact)
		}
		first := len(partitions)
		for p := r.length(compact); p > 0; p-- {
			index := r.int32()
			partitions = append(partitions, kmsg.ProduceRequestTopicPartition{Partition: index, Records: r.nullableBytes(compact)})
			if compact {
				r.skipTags()
			}
		}
		if compact {
			r.skipTags()
		}
		if len(partitions) > first {
			t.Topic = string(name)
			t.Partitions = partitions[first:len(partitions):len(partitions)]
			req.Topics = append(req.Topics, t)
		}
	}
	return nil
}

// produceSize holds the sizes of a Produce request.
type produceSize struct {
	topics, partitions int // without topics that have no partitions
	names              int // bytes in the names of the topics
}

// measureProduce checks a Produce request and returns its sizes. It allocates nothing.
func measureProduce(version int16, body []byte) (produceSize, error) {
	compact := version >= 9
	r := reader{b: body}
	var size produceSize
	if version >= 3 {
		if id, _ := r.str(compact); len(id) > nameMax {
			return size, errLongName
		}
	}
	r.span(2 + 4)
	topicMin, partitionMin := 6, 8
	if compact {
		topicMin, partitionMin = 3, 6
	}
	if version >= 13 {
		topicMin = 18
	}
	for n := r.arrayLen(compact, topicMin); n > 0 && !r.bad; n-- {
		if version >= 13 {
			r.span(16)
		} else if name, ok := r.str(compact); !ok {
			return size, errShort
		} else if len(name) > nameMax {
			return size, errLongName
		} else {
			size.names += len(name)
		}
		parts := r.arrayLen(compact, partitionMin)
		if parts > 0 {
			size.topics++
			size.partitions += parts
		}
		for ; parts > 0 && !r.bad; parts-- {
			r.span(4)
			r.nullableBytes(compact)
			if compact {
				r.skipTags()
			}
		}
		if compact {
			r.skipTags()
		}
	}
	if compact {
		r.skipTags()
	}
	if r.bad {
		return size, errShort
	}
	return size, checkEntries(size.topics + size.partitions)
}
