package audit

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// record is an encoded log entry that is ready to be stored.
type record struct {
	at   time.Time
	body []byte
}

// RequestEntry is the stored form of a request log entry.
type RequestEntry struct {
	RequestID string `json:"request_id"`
	// At is in Unix nanoseconds.
	At        int64  `json:"at"`
	ClientIP  string `json:"client_ip"`
	Method    string `json:"method"`
	Path      string `json:"path"`
	Status    int    `json:"status"`
	UserID    string `json:"user_id,omitempty"`
	UserName  string `json:"user_name,omitempty"`
	Workspace string `json:"workspace,omitempty"`
	// Revision is the revision that the request created, or 0. Changes is the number of objects that it
	// changed.
	Revision uint64 `json:"revision,omitempty"`
	Changes  int    `json:"changes,omitempty"`
	// Reason is why the request was denied.
	Reason string `json:"reason,omitempty"`
}

// ObjectEntry is the stored form of an object log entry.
type ObjectEntry struct {
	RequestID string `json:"request_id,omitempty"`
	At        int64  `json:"at"`
	ClientIP  string `json:"client_ip,omitempty"`
	Method    string `json:"method,omitempty"`
	Path      string `json:"path,omitempty"`
	UserID    string `json:"user_id,omitempty"`
	UserName  string `json:"user_name,omitempty"`
	Workspace string `json:"workspace,omitempty"`
	Summary   string `json:"summary,omitempty"`
	Revision  uint64 `json:"revision,omitempty"`
	Kind      string `json:"kind"`
	ID        string `json:"id"`
	Name      string `json:"name,omitempty"`
	Operation string `json:"operation"`
	// Entity is the new version, or the last version of a deleted object, with secrets masked.
	Entity string `json:"entity,omitempty"`
	// Removed lists the paths of the masked fields; Changed lists the fields that an update changed.
	Removed []string `json:"removed,omitempty"`
	Changed []string `json:"changed,omitempty"`
	// More counts the changes of the same transaction that have no entry of their own.
	More int `json:"more,omitempty"`
}

// timeKey returns the key prefix for a time. Later times sort first.
func timeKey(at time.Time) string {
	return fmt.Sprintf("%016x", math.MaxUint64-uint64(at.UnixNano()))
}

// putRecords stores each record under a new key made of its timestamp and a serial number. Transactions
// are serialized across control planes, so records with the same timestamp cannot overwrite each other.
func putRecords(tx store.WriteTx, kind string, records []record) error {
	last := map[string]uint64{} // last serial number by timestamp; serials count down
	for _, r := range records {
		prefix := timeKey(r.at) + "-"
		if _, known := last[prefix]; known {
			continue
		}

		last[prefix] = math.MaxUint32
		if err := tx.List(kind, prefix, 1, func(id string, _ []byte) bool {
			if serial, same := strings.CutPrefix(id, prefix); same {
				last[prefix], _ = strconv.ParseUint(serial, 16, 32) // cannot fail: the loop below wrote these keys
			}
			return false
		}); err != nil {
			return err
		}
	}

	for _, r := range records {
		prefix := timeKey(r.at) + "-"
		last[prefix]--
		if err := tx.PutLocal(kind, fmt.Sprintf("%s%08x", prefix, last[prefix]), r.body, nil); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) requestRecord(r *Request, status int, reason string) record {
	r.mu.Lock()
	entry := RequestEntry{
		RequestID: r.ID,
		At:        r.At.UnixNano(),
		ClientIP:  r.ClientIP,
		Method:    r.Method,
		Path:      l.maskPath(truncate(r.Path)),
		Status:    status,
		UserID:    r.UserID,
		UserName:  r.UserName,
		Workspace: l.maskPath(truncate(r.Workspace)),
		Revision:  r.revision,
		Changes:   r.changes,
		Reason:    reason,
	}
	r.mu.Unlock()
	return l.encode(r.At, entry)
}

func (l *Log) droppedRecord(n int64) record {
	at := l.o.Now()
	return l.encode(at, RequestEntry{At: at.UnixNano(), Reason: fmt.Sprintf("%d requests arrived too fast to be recorded", n)})
}

func (l *Log) encode(at time.Time, entry any) record {
	body, err := json.Marshal(entry)
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	return record{at, body}
}

// maxPathLength limits the client-controlled strings in an entry.
const maxPathLength = 2048

func truncate(text string) string {
	if len(text) > maxPathLength {
		return text[:maxPathLength]
	}
	return text
}
