package store

import (
	"errors"
)

// Errors from opening a store.
var (
	// ErrDamaged means that the store is truncated or corrupt. None of its data may be served.
	ErrDamaged = errors.New("store is damaged")
	// ErrInUse means that another process has the store open.
	ErrInUse = errors.New("store is in use by another process")
	// ErrKey means that the store is encrypted with a key other than those given.
	ErrKey = errors.New("store cannot be decrypted")
	// ErrNewer means that a newer version of the product wrote the store.
	ErrNewer = errors.New("store was written by a newer version")
)

// ErrUnavailable means that the store's database is down or does not respond. The store
// recovers by itself. A write that fails this way may still have been committed.
var ErrUnavailable = errors.New("store is unavailable")

// Errors from reads.
var (
	ErrNotFound = errors.New("not found")
	// ErrCompacted means that the change log no longer contains the requested revision.
	ErrCompacted = errors.New("change log compacted")
)

// Errors from writes.
var (
	ErrConflict = errors.New("unique index conflict")
	ErrClosed   = errors.New("store closed")
	// ErrReadOnly means that an earlier fsync failed and the store accepts no more writes.
	ErrReadOnly = errors.New("store read-only until a restart after a write error")
	// ErrFull means that a write failed for lack of disk space and changed nothing.
	ErrFull = errors.New("no disk space is left for the store")
	// ErrWrongKind means that an entity kind that is streamed to data planes was written as a local
	// (control-plane-only) kind, or vice versa.
	ErrWrongKind = errors.New("mismatch between local and replicated entity type")
)

// ConflictError identifies an exclusive index entry that belongs to another entity.
type ConflictError struct {
	Index, Key, ID string
}

func (e *ConflictError) Error() string { return "index " + e.Index + " has " + e.Key + " for " + e.ID }

// Is makes errors.Is(err, ErrConflict) true.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

// EntityError says which entity of a transaction caused Err, without changing the message.
type EntityError struct {
	Kind, ID string
	// Field is the path of the offending field, or "".
	Field string
	Err   error
}

func (e *EntityError) Error() string { return e.Err.Error() }

func (e *EntityError) Unwrap() error { return e.Err }
