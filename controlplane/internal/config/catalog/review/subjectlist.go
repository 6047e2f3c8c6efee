package review

import (
	"strconv"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/spool"
)

// recordsPerSubject is the number of fields of a subject, each of which is one record.
const recordsPerSubject = 6

// codec is shared, because its buffers take megabytes.
var codec = sync.OnceValue(spool.NewCodec)

// subjectList keeps subjects compressed, because a document may create millions of which a review names a few.
// The zero value is empty.
type subjectList struct{ records *spool.Spool }

// add appends a subject and returns its number, which the method each passes to its callback.
func (l *subjectList) add(s subject) uint32 {
	if l.records == nil {
		l.records = codec().New()
	}

	number := l.records.Len() / recordsPerSubject
	for _, field := range [recordsPerSubject]string{s.Kind, strconv.Itoa(s.Index), s.Field, s.ref.Kind, s.ref.ID, s.name} {
		l.records.Append([]byte(field))
	}
	return uint32(number)
}

// each calls fn for the subjects of a list that is not empty.
func (l *subjectList) each(fn func(number uint32, s subject)) {
	var number uint32
	var fields []string

	_ = l.records.Each(func(record []byte) error { // an in-memory spool cannot be corrupt
		fields = append(fields, string(record))
		if len(fields) < recordsPerSubject {
			return nil
		}

		index, _ := strconv.Atoi(fields[1]) // add has formatted it
		fn(number, subject{
			Origin: Origin{Kind: fields[0], Index: index, Field: fields[2]},
			ref:    model.Ref{Kind: fields[3], ID: fields[4]},
			name:   fields[5],
		})
		number++
		fields = fields[:0]
		return nil
	})
}
