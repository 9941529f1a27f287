package console

import (
	"bytes"
	"context"
	"sync"

	"klamm/internal/tools/console/memory"
	"klamm/internal/tools/ops"
)

const (
	// smallText is the size up to which a page or form is not counted. So a page can always say that no memory is left.
	smallText = 64 << 10
	pooledMax = 1 << 20
	// bufferCopies covers a buffer that has just doubled its size.
	bufferCopies = 2
)

// cover reserves the memory for some copies of a text.
func cover(ctx context.Context, m *memory.Meter, size, copies int) error {
	if size <= smallText {
		return nil
	}
	return m.Cover(ctx, (size/smallText+1)*smallText*copies)
}

// pageBuffers are shared, because a buffer that grows to the size of a long page costs as much as filling it.
var pageBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// pageBuffer has the text of a page until the browser has read it, and counts its memory.
type pageBuffer struct {
	ctx   context.Context
	meter *memory.Meter
	text  *bytes.Buffer
}

func newPageBuffer(ctx context.Context, of *session) *pageBuffer {
	return &pageBuffer{ctx: ctx, meter: of.newMeter(), text: pageBuffers.Get().(*bytes.Buffer)}
}

// Write implements io.Writer.
func (b *pageBuffer) Write(p []byte) (int, error) {
	if err := cover(b.ctx, b.meter, b.text.Len()+len(p), bufferCopies); err != nil {
		return 0, err
	}
	return b.text.Write(p)
}

// render returns a part of a page. The result is valid until the next call.
func (b *pageBuffer) render(page, part string, f *frame) ([]byte, error) {
	b.text.Reset()
	err := render(b, page, part, f)
	return b.text.Bytes(), err
}

// renderOrRefuse is like render. Without memory for the text, it changes the frame to an error page and returns that.
func (b *pageBuffer) renderOrRefuse(page, part string, f *frame) ([]byte, error) {
	text, err := b.render(page, part, f)
	if !ops.LacksMemory(err) {
		return text, err
	}
	f.Page, f.Failed = nil, failure(err)
	return b.render(page, part, f)
}

func (b *pageBuffer) close() {
	if b.text.Cap() <= pooledMax {
		pageBuffers.Put(b.text)
	}
	b.meter.Close()
}
