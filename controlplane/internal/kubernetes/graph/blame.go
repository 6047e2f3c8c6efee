package graph

import (
	"fmt"
	"slices"
)

// referenceError is an error that is caused by the absence or the content of a referenced object.
type referenceError struct {
	error
	object Ref
}

func (e referenceError) Unwrap() error { return e.error }

// Blamef is fmt.Errorf for an error that creating or changing the object could resolve. The admission webhook does not
// refuse a referring object for such an error, because the blamed object may be applied next.
func (r Ref) Blamef(format string, arguments ...any) error {
	return referenceError{fmt.Errorf(format, arguments...), r}
}

// Blamef is Ref.Blamef for an object of the kind. The zero Name stands for an object that a search did not find.
func (k *Kind) Blamef(name Name, format string, arguments ...any) error {
	return Ref{k, name}.Blamef(format, arguments...)
}

// BlamedBy returns the objects that the errors among the values blame, also through wrapped errors.
func BlamedBy(values ...any) (objects []Ref) {
	for _, value := range values {
		switch err := value.(type) {
		case referenceError:
			objects = append(objects, err.object)
			objects = append(objects, BlamedBy(err.error)...)
		case interface{ Unwrap() error }:
			objects = append(objects, BlamedBy(err.Unwrap())...)
		case interface{ Unwrap() []error }:
			for _, cause := range err.Unwrap() {
				objects = append(objects, BlamedBy(cause)...)
			}
		}
	}
	return objects
}

// BlamesAnother reports whether an Event blames an object other than its own.
func (e Event) BlamesAnother() bool {
	return slices.ContainsFunc(e.Blamed, func(object Ref) bool { return object != e.Object })
}
