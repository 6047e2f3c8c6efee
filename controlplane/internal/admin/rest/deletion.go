package rest

import (
	"hash/maphash"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
)

// recentDeletions remembers the requests that have deleted something, so that their repetitions get no warning. It is
// a direct-mapped cache of hashes, in memory only: a request that it has forgotten is merely warned of.
type recentDeletions [4096]atomic.Uint64

var deletionSeed = maphash.MakeSeed()

// ReportDeletion is for a DELETE that succeeds whether or not it has deleted something. If it has not, the caller is
// warned with the result of why, unless that is "", the request is a repetition, or the caller may not read its path.
// subject is what the request names outside its path, or "".
func (c *Call) ReportDeletion(deleted bool, subject string, why func() string) {
	hash := maphash.String(deletionSeed, c.WorkspaceID+"\n"+c.Path()+"\n"+subject)
	slot := &c.server.deletions[hash%uint64(len(c.server.deletions))]
	if deleted {
		slot.Store(hash)
		return
	}

	isFull := len(c.Writer.Header()[HeaderWarning]) >= MaxWarnings
	if slot.Load() == hash || isFull || !c.CanReadOwnPath() {
		return
	}
	if reason := why(); reason != "" {
		c.Warn("nothing was deleted, because " + reason)
	}
}

// ReportDeletionByKey is ReportDeletion for a path that ends with an ID or name, which keys describes. A missing ID
// gets no warning: a client that has read one from the API and deletes it again, or after its parent, makes no mistake.
func (c *Call) ReportDeletionByKey(deleted bool, keys string) {
	c.ReportDeletion(deleted, "", func() string {
		if IsUUID(c.Params[len(c.Params)-1]) {
			return ""
		}
		return "nothing at this path has that " + keys + ". List the collection to find it"
	})
}

// NearMissError is the 404 for a DELETE that has found nothing, although it can tell what was meant.
func NearMissError(meant string) error {
	return NewError(http.StatusNotFound, "nothing was deleted: "+meant)
}

// CanReadOwnPath reports whether the caller may read what its write addresses.
func (c *Call) CanReadOwnPath() bool {
	g := c.Caller.Grant
	if g == nil {
		return true
	}
	read := g.Attributes
	read.Action = access.Read
	return g.Principal.Allows(read)
}

// CanReadSibling is CanReadOwnPath for the record with another ID and name in the same collection.
func (c *Call) CanReadSibling(id, name string) bool {
	g := c.Caller.Grant
	if g == nil {
		return true
	}
	read := g.Attributes
	read.Action = access.Read
	read.Path = append(slices.Clone(read.Path[:len(read.Path)-1]), id)
	read.Aliases = access.Aliases{Names: []string{id, name}}
	return g.Principal.Allows(read)
}

// SeesSecrets reports whether the caller may read its own path unmasked in a workspace.
func (c *Call) SeesSecrets(workspace string) bool {
	g := c.Caller.Grant
	if g == nil {
		return true
	}
	read := g.Attributes
	read.Action = access.Read
	read.Workspace = workspace
	read.Unmaskable = true
	return g.Principal.Allows(read)
}
