package admin

import (
	"encoding/json"
	"net/http"

	"klamm/internal/klammapi"
	"klamm/internal/recovery/bucket"
)

// bucketHandler returns the handler of a request about the backup, whose body is a Q.
func bucketHandler[Q any](handle func(*Server, *request, Q) (any, error)) func(*Server, *request) (any, error) {
	return func(s *Server, r *request) (any, error) {
		var q Q
		if s.Bucket.Status(r.Sees) == nil {
			return nil, bucket.ErrOff
		}
		if len(r.Body) > 0 && json.Unmarshal(r.Body, &q) != nil {
			return nil, &klammapi.Refusal{Status: http.StatusBadRequest, Text: "the body is not the JSON of this request"}
		}
		return handle(s, r, q)
	}
}

func bucketStatus(s *Server, r *request, _ struct{}) (any, error) {
	if err := s.Bucket.Refresh(r); err != nil {
		return nil, err
	}
	s.Downloads.Refresh(r)
	return s.Bucket.Status(r.Sees), nil
}

func bucketCopy(s *Server, r *request, _ struct{}) (any, error) {
	return s.Bucket.CopyOf(r, r.args["topic"], r.Sees)
}

// deletedInBucket also answers without a backup.
func (s *Server) deletedInBucket(r *request) (any, error) {
	if s.Bucket.Status(r.Sees) == nil {
		return klammapi.BucketDeleted{}, nil
	}
	return s.Restorer.DeletedTopics(r, r.Sees)
}

// recordsInBucket reads many restore points, so it is only for those who may restore one.
func recordsInBucket(s *Server, r *request, q klammapi.BucketStarts) (any, error) {
	if !r.Alters() || !r.Sees(q.Topic) {
		return nil, forbidden("this needs ACLs that allow ALTER on the cluster and DESCRIBE on the topic")
	}
	return s.Restorer.DeletedRecords(r, q)
}

// listBucket reads all restore points, so it is only for those who may restore one.
func listBucket(s *Server, r *request, q klammapi.BucketQuery) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return bucket.List(r, s.Bucket.Objects(), q, r.Sees)
}

// planBucketRestore needs the permission of the change, but leaves no line in the audit log.
func planBucketRestore(s *Server, r *request, q klammapi.BucketRestore) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return s.Restorer.Plan(r, q)
}

func restoreFromBucket(s *Server, r *request, q klammapi.BucketRestore) (any, error) {
	q.As = r.args["topic"]
	return s.Restorer.Restore(r, q, r.Principal)
}

// planAdoption needs the permission of the change, because it reads records from the bucket.
func planAdoption(s *Server, r *request, _ struct{}) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return s.Bucket.PlanAdoption(r, r.Sees)
}

func adoptBucket(s *Server, r *request, _ struct{}) (any, error) { return done{}, s.Bucket.Adopt(r) }

func pruneBucket(s *Server, r *request, q klammapi.BucketPrune) (any, error) {
	return done{}, s.Bucket.Prune(r, q)
}

func cancelPrune(s *Server, r *request, _ struct{}) (any, error) {
	return done{}, s.Bucket.CancelPrune(r)
}

func releasePoints(s *Server, r *request, q klammapi.BucketRelease) (any, error) {
	return done{}, s.Bucket.Release(r, q)
}

func planFill(s *Server, r *request, q klammapi.BucketFill) (any, error) {
	return s.Filler.Plan(r, q, r.Sees)
}

func beginFill(s *Server, _ *request, q klammapi.BucketFill) (any, error) {
	return done{}, s.Filler.Begin(q)
}

// runningFill needs the permission of the change, because an error may name any topic.
func runningFill(s *Server, r *request, _ struct{}) (any, error) {
	if !r.Alters() {
		return nil, forbidden("this needs an ACL that allows ALTER on the cluster")
	}
	return s.Filler.Describe(), nil
}

// roomForRestore answers another broker.
func (s *Server) roomForRestore(r *request) (any, error) {
	return respond(s.Downloads.ServeRoom(r, r.Body))
}
