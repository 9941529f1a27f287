package wait

import "context"

type listenerKey struct{}

// WithListener returns a context whose user learns why a call is still waiting. Any goroutine may call listen.
func WithListener(ctx context.Context, listen func(reason string)) context.Context {
	return context.WithValue(ctx, listenerKey{}, listen)
}

// Explain passes the reason of a wait to the listener of ctx, if there is one. It returns the reason, for the log.
func Explain(ctx context.Context, reason string) string {
	if listen, ok := ctx.Value(listenerKey{}).(func(string)); ok {
		listen(reason)
	}
	return reason
}
