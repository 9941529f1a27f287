package restore

import (
	"cmp"
	"context"
	"maps"

	"klamm/internal/coord"
	"klamm/internal/klammapi"
	"klamm/internal/storage/archive"
)

// planAgain plans a restore that repeats a running one with --skip-damaged. The brokers then keep their downloads, and
// so the point stays. The plan is empty for any other request.
func (s *Restorer) planAgain(ctx context.Context, q klammapi.BucketRestore) (plan restorePlan, _ error) {
	if !q.SkipDamaged {
		return plan, nil
	}
	for _, running := range s.o.Downloads.list(func(string) bool { return true }) {
		waiting, err := readWaitingTopic(ctx, s.o.Store, running.TopicID)
		if err != nil {
			return plan, err
		}
		if waiting == nil || waiting.Topic != cmp.Or(q.As, waiting.Source.Topic) || !hasSettings(waiting.Config, q.Settings) {
			continue
		}
		point, err := s.o.Backup.Load(ctx, archive.Key(waiting.Source.Point))
		if !q.At.IsZero() {
			point, _, err = s.findTopic(ctx, q)
		}
		if err != nil {
			return plan, err
		}
		if name, _ := point.Find(q.Topic); name == waiting.Source.Topic && string(point.Key) == waiting.Source.Point {
			plan = restorePlan{BucketTopic: describeTopic(point, name, q.As), running: waiting}
			plan.Notes, err = s.checkObjectsOf(ctx, point, name, true)
			plan.Notes = append(plan.Notes, "This resumes the unfinished restore, from the same restore point.")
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
func (s *Restorer) skipDamaged(ctx context.Context, waiting *coord.TrashNode) error {
	waiting.Source.SkipDamaged = true
	data := coord.EncodeTrashedTopic(waiting.TrashedTopic)
	_, err := s.o.Store.Multi(ctx, coord.Set(coord.TrashedTopicPath(waiting.TopicID), data, waiting.Version))
	return err
}
