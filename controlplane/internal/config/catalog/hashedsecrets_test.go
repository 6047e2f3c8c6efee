package catalog_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hashmemo"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestRememberedSecretIsNotHashed(t *testing.T) {
	t.Parallel()
	hashed := 0
	def := &entity.Def{Schema: &schema.Schema{
		Name: "basicauth_credentials", PrimaryKey: []string{"id"}, TransformOn: []string{"password"},
		Fields: []schema.Field{schema.ID(), {Name: "password", Type: schema.String}},
		TransformFor: func(o schema.Object, _ schema.Op, stored schema.Object) error {
			if o["password"] != stored["password"] {
				hashed++
				o["password"] = fmt.Sprint("hash", hashed)
			}
			return nil
		},
	}}

	dir := t.TempDir()
	st, err := bolt.Open(t.Context(), bolt.Options{Path: filepath.Join(dir, "db")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()

	for i, step := range []struct {
		password string
		want     int
	}{{"a", 1}, {"a", 1}, {"a", 1}, {"b", 2}, {"a", 3}} {
		memo := hashmemo.Open(filepath.Join(dir, "memo"), nil)
		c, err := catalog.New(t.Context(), catalog.Options{
			Plugins: plugins.Bundled().Set,
			Store:   st,
			Kinds:   entity.NewKinds(entity.Options{Extra: []*entity.Def{def}}),
			Hashes:  memo,
		})
		if err != nil {
			t.Fatal(err)
		}

		credential := schema.Object{"id": "00000003-0000-4000-8000-000000000001", "password": step.password}
		_, err = c.Replace(bulk.RememberHashes(t.Context()), map[string][]schema.Object{def.Kind(): {credential}})
		if err = errors.Join(err, memo.Save()); err != nil || hashed != step.want {
			t.Errorf("start %d: %d hashes so far (%v), want %d", i, hashed, err, step.want)
		}
	}
}
