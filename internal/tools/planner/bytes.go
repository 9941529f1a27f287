package planner

import (
	"cmp"
	"slices"

	"klamm/internal/klammapi"
)

// byteRule says when an exchange of copies between two brokers is worth its traffic.
type byteRule struct {
	gapPercent   klammapi.Bytes // of the mean: the brokers differ by more than this,
	gapMin       klammapi.Bytes // and by more than this
	shiftPercent klammapi.Bytes // of the gap: the exchange shifts at most this; 50 makes them equal
	gainPercent  klammapi.Bytes // of the copied bytes: the exchange shifts at least this
}

// Sizes change all the time. A plan goes further than it takes to begin one, so that the next one is empty.
var (
	bytesToBegin = byteRule{gapPercent: 20, gapMin: 128e6, shiftPercent: 60, gainPercent: 40}
	bytesToEnd   = byteRule{gapPercent: 10, gapMin: 64e6, shiftPercent: 80, gainPercent: 25}
)

// spreadBytes exchanges large copies for small ones, and reports whether it has done so.
func (p *planner) spreadBytes(rule byteRule) (moved bool) {
	tolerated := max(p.meanBytes/100*rule.gapPercent, rule.gapMin)
	if p.brokerCount == 0 || slices.Max(p.bytes)-slices.Min(p.bytes) <= tolerated {
		return false
	}
	on := p.byBroker(slices.SortedStableFunc(slices.Values(p.parts), func(a, b *plannedPart) int { return cmp.Compare(a.bytes, b.bytes) }))
	order := p.brokersBy(func(a, b int) int { return cmp.Compare(p.bytes[a], p.bytes[b]) })
	for _, heavy := range slices.Backward(order) {
		for _, light := range order {
			// A broker that has passed the mean waits for the next round, or its copies would move twice.
			if moved && (p.bytes[heavy] <= p.meanBytes || p.bytes[light] >= p.meanBytes) {
				continue
			}
			if p.bytes[heavy]-p.bytes[light] > tolerated {
				moved = p.exchange(heavy, light, on, rule, tolerated) || moved
			}
		}
	}
	return moved
}

// exchange shifts bytes from one broker to another. on has the partitions of each broker, the smallest first; some may
// have left it since.
func (p *planner) exchange(heavy, light int, on [][]*plannedPart, rule byteRule, tolerated klammapi.Bytes) (moved bool) {
	canGo := func(part *plannedPart, from, to int) bool {
		return slices.Contains(part.on, from) && p.mayMove(part, from, to)
	}
	// A copy can be exchanged for one of its own topic, or for any other if both topics stay as even as they are.
	var others []*plannedPart
	ofTopic := map[int][]*plannedPart{}
	for _, part := range on[light] {
		if canGo(part, light, heavy) {
			others, ofTopic[part.topic] = append(others, part), append(ofTopic[part.topic], part)
		}
	}
	for _, large := range slices.Backward(on[heavy]) {
		gap := p.bytes[heavy] - p.bytes[light]
		if gap <= tolerated || large.bytes == 0 || moved && (p.bytes[heavy] <= p.meanBytes || p.bytes[light] >= p.meanBytes) {
			break
		}
		if !canGo(large, heavy, light) {
			continue
		}
		fits := func(back klammapi.Bytes) bool {
			shift := large.bytes - back
			return shift > 0 && shift <= gap/100*rule.shiftPercent && shift >= (large.bytes+back)/100*rule.gainPercent
		}
		isFree := p.copies.keepsTopic(large, heavy, light)
		for len(others) > 0 && !(canGo(others[0], light, heavy) && p.copies.keepsTopic(others[0], light, heavy)) {
			others = others[1:]
		}
		own := ofTopic[large.topic]
		for len(own) > 0 && !canGo(own[0], light, heavy) {
			own = own[1:]
			ofTopic[large.topic] = own
		}
		switch {
		case isFree && p.copies.all[heavy] > p.copies.all[light] && fits(0):
		case isFree && len(others) > 0 && fits(others[0].bytes):
			p.move(others[0], light, heavy)
		case len(own) > 0 && fits(own[0].bytes):
			p.move(own[0], light, heavy)
		default:
			continue
		}
		p.move(large, heavy, light)
		moved = true
	}
	return moved
}
