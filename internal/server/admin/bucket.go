package admin

import (
	"encoding/json"
	"net/http"

	"klamm/internal/protocol/klammapi"
	"klamm/internal/recovery/bucket"
)

// bucketHandler returns the handler of a request about the backup, whose body is a Q.
func bucketHandler[Q any](handle func(*bucket.Service, *request, Q) (any, error)) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		var q Q
		if s.Bucket.Status(r.Sees) == nil {
			return nil, bucket.ErrOff
		}
		if len(r.Body) > 0 && json.Unmarshal(r.Body, &q) != nil {
			return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the body is not the JSON of this request"}
		}
		return handle(s.Bucket, r, q)
	}
}

func bucketStatus(b *bucket.Service, r *request, _ struct{}) (any, error) {
	if err := b.Refresh(r); err != nil {
		return nil, err
	}
	b.RefreshJobs(r)
	return b.Status(r.Sees), nil
}

func bucketCopy(b *bucket.Service, r *request, _ struct{}) (any, error) {
	return b.CopyOf(r, r.args["topic"], r.Sees)
}

// deletedInBucket also answers without a backup. So status 404 means that the broker is of an earlier release.
func (s *Server) deletedInBucket(r *request) (any, error) { return s.Bucket.DeletedTopics(r, r.Sees) }

// recordsInBucket reads many restore points, so it is only for those who may restore one.
func recordsInBucket(b *bucket.Service, r *request, q klammapi.BucketStarts) (any, error) {
	if !r.Alters() || !r.Sees(q.Topic) {
		return nil, forbidden("this needs ACLs that allow ALTER on the cluster and DESCRIBE on the topic")
	}
	return b.DeletedRecords(r, q)
}

// listBucket reads all restore points, so it is only for those who may restore one.
func listBucket(b *bucket.Service, r *request, q klammapi.BucketQuery) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return bucket.List(r, b.Objects(), q, r.Sees)
}

// planBucketRestore needs the permission of the change, but leaves no line in the audit log.
func planBucketRestore(b *bucket.Service, r *request, q klammapi.BucketRestore) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return b.PlanRestore(r, q)
}

func restoreFromBucket(b *bucket.Service, r *request, q klammapi.BucketRestore) (any, error) {
	q.As = r.args["topic"]
	return b.Restore(r, q, r.Principal)
}

// planAdoption needs the permission of the change, because it reads records from the bucket.
func planAdoption(b *bucket.Service, r *request, _ struct{}) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return b.PlanAdoption(r, r.Sees)
}

func adoptBucket(b *bucket.Service, r *request, _ struct{}) (any, error) { return done{}, b.Adopt(r) }

func pruneBucket(b *bucket.Service, r *request, q klammapi.BucketPrune) (any, error) {
	return done{}, b.Prune(r, q)
}

func cancelPrune(b *bucket.Service, r *request, _ struct{}) (any, error) {
	return done{}, b.CancelPrune(r)
}

func releasePoints(b *bucket.Service, r *request, q klammapi.BucketRelease) (any, error) {
	return done{}, b.Release(r, q)
}

func planFill(b *bucket.Service, r *request, q klammapi.BucketFill) (any, error) {
	return b.PlanFill(r, q, r.Sees)
}

func beginFill(b *bucket.Service, _ *request, q klammapi.BucketFill) (any, error) {
	return done{}, b.Fill(q)
}

// runningFill needs the permission of the change, because an error may name any topic.
func runningFill(b *bucket.Service, r *request, _ struct{}) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return b.Filling(), nil
}
