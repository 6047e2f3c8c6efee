package ops

import (
	"encoding/json"
	"net/http"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// Paths of the local socket beside those of the Admin API.
const (
	localBackup = "/local/backup"
	localVerify = "/local/verify"
)

type handler struct {
	store store.Store
	kinds *entity.Kinds
	log   hclog.Logger
}

// Handler serves the local socket: the Admin API, plus backup and verify.
func Handler(admin http.Handler, st store.Store, kinds *entity.Kinds, log hclog.Logger) http.Handler {
	c := &handler{store: st, kinds: kinds, log: log}
	mux := http.NewServeMux()
	mux.Handle("/", admin)
	mux.HandleFunc("GET "+localBackup, c.serveBackup)
	mux.HandleFunc("GET "+localVerify, c.serveVerify)
	return mux
}

// serveBackup writes a copy of the store while everything goes on. A copy that is cut off
// ends without the last chunk, by which a client knows.
func (c *handler) serveBackup(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/octet-stream")
	if n, err := c.store.Backup(r.Context(), w); err != nil {
		c.log.Error("backup failed", "bytes", n, "error", err)
		if n == 0 {
			http.Error(w, "the store cannot be read", http.StatusInternalServerError)
			return
		}
		panic(http.ErrAbortHandler)
	}
	c.log.Info("backup completed")
}

// serveVerify reads all of the store in one transaction, and tells what is wrong.
func (c *handler) serveVerify(w http.ResponseWriter, r *http.Request) {
	report, err := c.store.Verify(r.Context(), examiner(c.kinds))
	if err != nil {
		c.log.Error("verify failed", "error", err)
		http.Error(w, "the store cannot be read", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(verdictOf(report, true))
}
