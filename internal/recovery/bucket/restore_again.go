package bucket

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"klamm/internal/coord"
	"klamm/internal/protocol/klammapi"
	"klamm/internal/storage/archive"
)

// planAgain plans a restore that repeats a running one with --skip-damaged. The brokers then keep their downloads, and
// so the point stays. The plan is empty for any other request.
func (s *Service) planAgain(ctx context.Context, q klammapi.BucketRestore) (plan restorePlan, _ error) {
	if !q.SkipDamaged {
		return plan, nil
	}
	for _, running := range s.jobs.describe(func(string) bool { return true }) {
		node, err := readJob(ctx, s.Store, running.TopicID)
		if err != nil {
			return plan, err
		}
		if node == nil || node.Topic != cmp.Or(q.As, node.Source.Topic) || !hasSettings(node.Config, q.Settings) {
			continue
		}
		point, err := s.writer.Load(ctx, archive.Key(node.Source.Point))
		if !q.At.IsZero() {
			point, _, err = s.findTopic(ctx, q)
		}
		if err != nil {
			return plan, err
		}
		if name, _ := point.Find(q.Topic); name == node.Source.Topic && string(point.Key) == node.Source.Point {
			plan = restorePlan{BucketTopic: describeTopic(point, name, q.As), running: node}
			plan.Notes, err = s.checkObjectsOf(ctx, point, name, true)
			plan.Notes = append(plan.Notes, "This continues the restore that has begun, with its point and its downloads.")
			return plan, err
		}
	}
	return plan, nil
}

func hasSettings(all, some map[string]string) bool {
	both := map[string]string{}
	maps.Copy(both, all)
	maps.Copy(both, some)
	return maps.Equal(both, all)
}

// skipDamaged carries out the result of planAgain.
func (s *Service) skipDamaged(ctx context.Context, node *coord.TrashNode) error {
	node.Source.SkipDamaged = true
	data := coord.EncodeTrashedTopic(node.TrashedTopic)
	_, err := s.Store.Multi(ctx, coord.Set(coord.TrashedTopicPath(node.TopicID), data, node.Version))
	return err
}

// RefreshJobs keeps Status from calling a download stopped whose restore has just been repeated.
func (s *Service) RefreshJobs(ctx context.Context) {
	var stopped []*job
	s.jobs.locked(func() {
		stopped = slices.DeleteFunc(slices.Collect(maps.Values(s.jobs.all)), func(j *job) bool { return !j.stopped })
	})
	for _, j := range stopped {
		s.isInTrash(ctx, j)
	}
}
