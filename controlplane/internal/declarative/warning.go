package declarative

import "context"

type warningsKey struct{}

// WithWarnings returns a context under which the warnings about a document go to warn instead of the log.
func WithWarnings(ctx context.Context, warn func(line string)) context.Context {
	return context.WithValue(ctx, warningsKey{}, warn)
}

func (f *flattener) warn(at docPath, message string) {
	if warn, ok := f.source.ctx.Value(warningsKey{}).(func(string)); ok {
		warn(at.String() + ": " + message)
	} else if f.s.o.Logger != nil {
		f.s.o.Logger.Warn(message, "field", at.String())
	}
}
