package proxycache

import (
	"github.com/tinylib/msgp/msgp"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// encodeVariants writes a chain of entries as a MessagePack sequence.
func encodeVariants(e *entry) []byte {
	b := make([]byte, 0, e.size)
	for ; e != nil; e = e.next {
		if e.public {
			b = msgp.AppendBool(b, true)
		}
		if len(e.overwritten) > 0 {
			b = appendFields(msgp.AppendNil(b), e.overwritten)
		}
		b = msgp.AppendInt(b, e.status)
		b = msgp.AppendTime(msgp.AppendTime(b, e.stored), e.expires)
		b = msgp.AppendBool(msgp.AppendDuration(b, e.ttl), e.mustRevalidate)
		b = msgp.AppendDuration(msgp.AppendDuration(b, e.staleWhileRevalidate), e.staleIfError)
		b = appendFields(appendFields(b, e.header), e.vary)
		b = msgp.AppendBytes(b, e.body)
	}
	return b
}

func appendFields(b []byte, fields []pdk.Field) []byte {
	b = msgp.AppendInt(b, len(fields))
	for _, f := range fields {
		b = msgp.AppendString(msgp.AppendString(b, f.Name), f.Value)
	}
	return b
}

// decodeVariants returns nil for damaged data, which the next miss overwrites.
func decodeVariants(b []byte, a cacheAddress) (first *entry) {
	in := &decoder{rest: b}
	for tail, n := &first, 0; len(in.rest) > 0 && n < maxVariants; n++ {
		e := &entry{
			cacheAddress:         a,
			public:               in.optionalFlag(),
			overwritten:          in.optionalFields(),
			status:               decodeNext(in, msgp.ReadIntBytes),
			stored:               decodeNext(in, msgp.ReadTimeBytes),
			expires:              decodeNext(in, msgp.ReadTimeBytes),
			ttl:                  decodeNext(in, msgp.ReadDurationBytes),
			mustRevalidate:       decodeNext(in, msgp.ReadBoolBytes),
			staleWhileRevalidate: decodeNext(in, msgp.ReadDurationBytes),
			staleIfError:         decodeNext(in, msgp.ReadDurationBytes),
			header:               in.fields(),
			vary:                 in.fields(),
			body:                 decodeNext(in, msgp.ReadBytesZC),
		}
		if in.err != nil || e.status < 200 || e.status > 999 {
			return nil
		}

		e.codings = payload.Codings(e.header)
		e.computeSize()
		*tail = e
		tail = &e.next
	}

	return first
}

// decoder reads MessagePack values. It keeps the first error, so that callers check only once.
type decoder struct {
	rest []byte
	err  error
}

func decodeNext[T any](in *decoder, read func([]byte) (T, []byte, error)) (v T) {
	if in.err == nil {
		v, in.rest, in.err = read(in.rest)
	}
	return v
}

func (in *decoder) fields() (fields []pdk.Field) {
	for n := decodeNext(in, msgp.ReadIntBytes); n > 0 && in.err == nil; n-- {
		fields = append(fields, pdk.Field{Name: decodeNext(in, msgp.ReadStringBytes), Value: decodeNext(in, msgp.ReadStringBytes)})
	}
	return fields
}

// optionalFlag reads a boolean if one is next.
func (in *decoder) optionalFlag() bool {
	return msgp.NextType(in.rest) == msgp.BoolType && decodeNext(in, msgp.ReadBoolBytes)
}

// optionalFields reads a list of fields that is preceded by a MessagePack nil. Without that marker it reads nothing.
func (in *decoder) optionalFields() []pdk.Field {
	if !msgp.IsNil(in.rest) {
		return nil
	}
	in.rest, in.err = msgp.ReadNilBytes(in.rest)
	return in.fields()
}
