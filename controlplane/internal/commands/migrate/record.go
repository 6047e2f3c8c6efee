package migrate

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/kongdb"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
)

// recordPath is where a running control plane serves its copyState, and takes a new record.
const recordPath = Path + "/record"

// copyState is what a copy of Kong's database must know of its destination.
type copyState struct {
	Kinds  kongdb.Kinds
	Record kongdb.State
}

// KindNames sorts the kinds by whether a document can have them.
func KindNames(kinds *entity.Kinds) kongdb.Kinds {
	names := kongdb.Kinds{Fields: map[string][]string{}}
	for _, def := range kinds.All() {
		kind := def.Kind()
		if def.Hidden || def.Schema.NotExported {
			names.Internal = append(names.Internal, kind)
			continue
		}
		names.Declarable = append(names.Declarable, kind)
		for i := range def.Schema.Fields {
			names.Fields[kind] = append(names.Fields[kind], def.Schema.Fields[i].Name)
		}
	}
	return names
}

func (t *Target) copyState(ctx context.Context) (copyState, error) {
	out := copyState{Kinds: KindNames(t.Kinds)}
	err := t.Store.View(ctx, func(tx store.Tx) (err error) {
		out.Record, err = kongdb.LoadState(tx)
		return err
	})
	return out, err
}

func (t *Target) saveRecord(ctx context.Context, r kongdb.State) error {
	_, err := t.Store.Update(ctx, store.Info{}, func(tx store.WriteTx) error { return kongdb.SaveState(tx, r) })
	return err
}

func (t *Target) serveSaveRecord(w http.ResponseWriter, r *http.Request) {
	var record kongdb.State
	if err := json.NewDecoder(r.Body).Decode(&record); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	err := t.saveRecord(r.Context(), record)
	respond(w, nil, err)
}

func (d destination) copyState(ctx context.Context) (out copyState, err error) {
	if d.client != nil {
		err = d.client.Call(ctx, http.MethodGet, recordPath, nil, &out)
		return out, err
	}
	err = d.offline(ctx, true, func(t *Target) (err error) {
		out, err = t.copyState(ctx)
		return err
	})
	return out, err
}

func (d destination) saveRecord(ctx context.Context, r kongdb.State) error {
	if d.client != nil {
		return d.client.Call(ctx, http.MethodPut, recordPath, r, nil)
	}
	return d.offline(ctx, false, func(t *Target) error { return t.saveRecord(ctx, r) })
}
