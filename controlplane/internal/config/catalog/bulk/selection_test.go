package bulk

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/model"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/internal/query"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/managed"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// workspaceSizes has the number of generated entities of each kind, by workspace.
var workspaceSizes = []struct {
	id   string
	size int
}{{model.DefaultWorkspace, 12}, {"large", 12}, {"small", 3}}

func randomTags(random *rand.Rand) []string {
	tags := []string{"a", "b", "c"}
	random.Shuffle(len(tags), func(i, j int) { tags[i], tags[j] = tags[j], tags[i] })
	return tags[:random.IntN(len(tags)+1)]
}

// putRandomEntity stores only the fields that a selection reads.
func putRandomEntity(tx store.WriteTx, random *rand.Rand, k *model.Kind, workspace string, i, size int) error {
	o := schema.Object{k.PK: fmt.Sprint(k.Name, workspace, i), "config": schema.Object{schema.WorkspaceID: "small"}}
	(&query.View{Workspace: workspace}).SetWorkspace(k, o)
	for _, ref := range k.Foreign {
		if k.Schema.Field(ref.Field).Required || random.IntN(2) == 0 {
			o[ref.Field] = schema.Object{"id": fmt.Sprint(ref.Target.Name, workspace, random.IntN(size))}
		}
	}

	tags := randomTags(random)
	if random.IntN(10) == 0 {
		tags = managed.Tags(managed.Source{Kind: "Ingress"}, nil, tags)
	}
	var list []any
	for _, tag := range tags {
		list = append(list, tag)
	}
	if k.Tagged {
		o[model.FieldTags] = list
	}

	body, err := schema.EncodeJSON(o)
	if err != nil {
		return err
	}
	withDuplicates := *k
	withDuplicates.Tuple = nil
	withDuplicates.Uniques = nil
	return withDuplicates.PutBody(tx, o, body)
}

// selectByScan is selectStored for a sync, without any index.
func (r *selector) selectByScan(k *model.Kind) error {
	r.selected[k] = map[string]bool{}
	return r.tx.List(k.Name, "", model.NoLimit, func(id string, body []byte) bool {
		o, _ := schema.DecodeObject(body)
		if k.Schema.Runtime || k.Workspace(o) != r.w.View.Workspace || r.skips(k, o) || managed.Is(body) {
			return true
		}
		follows := followsParent(k) && isUntagged(o) && r.hasSelectedParent(k, o)
		if len(r.selection.Tags) == 0 || hasAllTags(o, r.selection.Tags) || follows {
			r.selected[k][id] = true
		}
		return true
	})
}

func TestSelectionEqualsAScan(t *testing.T) {
	untagged := func(name string, references ...schema.Field) *entity.Def {
		fields := append(references, schema.ID(), schema.ForeignTo("consumers", "cascade").Named("consumer"))
		return &entity.Def{Schema: &schema.Schema{Name: name, PrimaryKey: []string{"id"}, Workspaceable: true, Fields: fields}}
	}
	custom := []*entity.Def{untagged("badges"), untagged("folders", schema.ForeignTo("folders", "cascade").Named("parent"))}
	defs := entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema, Extra: append(custom, plugins.Bundled().Entities()...)})
	kinds, err := model.Compile(defs.All(), plugins.Bundled().Set)
	if err != nil {
		t.Fatal(err)
	}
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()

	random := rand.New(rand.NewPCG(1, 2))
	for range 6 {
		if _, err := st.Update(t.Context(), store.Info{}, func(tx store.WriteTx) error { return fillRandomly(tx, random, kinds) }); err != nil {
			t.Fatal(err)
		}
		for i := range 18 {
			w := &Workspace{View: &query.View{Kinds: kinds, Workspace: workspaceSizes[i%len(workspaceSizes)].id}, Defs: defs}
			selection := Selection{Tags: randomTags(random), SkipConsumers: random.IntN(4) == 0}
			if random.IntN(2) == 0 {
				selection.Lookup = map[string][]string{"consumers": randomTags(random), "consumer_groups": randomTags(random)}
			}
			if err := st.View(t.Context(), func(tx store.Tx) error { return compareWithScan(t, w, tx, selection) }); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func fillRandomly(tx store.WriteTx, random *rand.Rand, kinds *model.Kinds) error {
	for _, k := range kinds.All {
		for _, workspace := range workspaceSizes {
			for i := 0; i < workspace.size && !k.Local; i++ {
				if err := putRandomEntity(tx, random, k, workspace.id, i, workspace.size); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func compareWithScan(t *testing.T, w *Workspace, tx store.Tx, selection Selection) error {
	ctx := WithSync(t.Context(), &Sync{})
	indexed := newSelector(ctx, w, tx, selection)
	scanned := newSelector(ctx, w, tx, selection)
	for _, k := range w.View.Kinds.All {
		if err := indexed.selectStored(ctx, k); err != nil {
			return err
		}
		if err := scanned.selectByScan(k); err != nil {
			return err
		}
		if len(selection.Tags) == 0 {
			if err := scanned.unselectShared(k); err != nil {
				return err
			}
		}
		if !maps.Equal(indexed.selected[k], scanned.selected[k]) {
			return fmt.Errorf("%+v in workspace %q selects %v, want %v", selection, w.View.Workspace, indexed.selected[k], scanned.selected[k])
		}
	}
	return nil
}
