package catalog

import (
	"context"
	"fmt"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/review"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Replace implements API.
func (c *Catalog) Replace(ctx context.Context, entities map[string][]schema.Object) (store.Position, error) {
	return c.replace(ctx, bulk.Objects(entities), schema.Declare)
}

// ReplaceStored is Replace for entities in their stored form, such as exported ones.
func (c *Catalog) ReplaceStored(ctx context.Context, entities map[string][]schema.Object) (store.Position, error) {
	return c.replace(ctx, bulk.Objects(entities), schema.DeclareStored)
}

func (c *Catalog) replace(ctx context.Context, entities bulk.EntitySource, op schema.Op) (store.Position, error) {
	if err := c.checkDeclarable(entities); err != nil {
		return store.Position{}, err
	}
	d := &bulk.Declaration{Entities: entities, Stored: op == schema.DeclareStored}
	return c.loadWithValidation(ctx, d.Info(), d.Entities, func(c *Catalog, tx store.BulkTx) error {
		return c.bulkIn(c.view.Workspace).Replace(ctx, tx, d, nil, func(_, _ string, _, _ []byte) error { return nil })
	})
}

// Declare applies a declarative document to the workspace that it names. It acts like Replace or
// ReplaceStored, or merges if d.Merge is set. An invalid workspace name returns a *schema.Violation.
func (c *Catalog) Declare(ctx context.Context, d bulk.Declaration) (out bulk.DeclareResult, err error) {
	if err := c.checkDeclarable(d.Entities); err != nil {
		return out, err
	}
	d.Sole = d.Sole || bulk.IsStartupFile(ctx)
	out.Position, err = c.loadWithValidation(ctx, d.Info(), d.Entities, func(c *Catalog, tx store.BulkTx) error {
		if out.Workspace, err = c.ensureWorkspace(tx, d.Workspace); err != nil {
			return err
		}
		err = c.bulkIn(out.Workspace).Replace(ctx, tx, &d, nil, func(_, _ string, before, after []byte) error {
			out.Count(before, after)
			return nil
		})
		if err != nil || d.Accept == nil {
			return err
		}
		return d.Accept(ctx, tx, out)
	})
	if err == nil && d.Info().Confirms != 0 && c.o.OnConfirm != nil {
		out.Position = c.o.OnConfirm(out.Position)
	}
	return out, err
}

// Preview returns what Declare would change, without blocking writes. It returns the same errors as Declare.
func (c *Catalog) Preview(ctx context.Context, d bulk.Declaration) (*bulk.Preview, error) {
	if err := c.checkDeclarable(d.Entities); err != nil {
		return nil, err
	}

	var out *bulk.Preview
	var reviewer *review.Reviewer
	info := d.Info()
	info.DryRun = true

	_, err := c.loadWithValidation(ctx, info, d.Entities, func(c *Catalog, tx store.BulkTx) error {
		out = bulk.NewPreview(ctx)
		reviewer = review.New(c.view, c.denials, c.revocations)
		if d.Migration {
			reviewer.NoteMigration()
		}
		id, err := c.ensureWorkspace(tx, d.Workspace)
		if err != nil {
			return err
		}
		return c.bulkIn(id).Replace(ctx, tx, &d, reviewer, func(kind, id string, before, after []byte) error {
			out.Add(kind, id, before, after)
			out.AddToFingerprint(c.kinds.ByName[kind], before)
			reviewer.NoteChange(kind, id, before, after)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}

	out.Review, err = reviewer.Finish(ctx, d.Warn)
	return out, err
}

// checkDeclarable rejects kinds that a document may not contain.
func (c *Catalog) checkDeclarable(entities bulk.EntitySource) error {
	for _, name := range entities.Kinds() {
		if k := c.kinds.ByName[name]; k == nil || k.Local {
			return fmt.Errorf("entity type %s cannot be declared", name)
		}
	}
	return nil
}

// Dump reads a selection of the workspace with the given ID; see bulk.Workspace.Dump.
func (c *Catalog) Dump(ctx context.Context, workspace string, o bulk.DumpOptions) (*bulk.Dump, error) {
	return c.bulkIn(workspace).Dump(ctx, o)
}

func (c *Catalog) bulkIn(workspace string) *bulk.Workspace {
	return &bulk.Workspace{
		View:           c.view.In(workspace),
		Validator:      c.validator,
		Defs:           c.o.Kinds,
		Hashes:         c.o.Hashes,
		ProtectManaged: c.o.ProtectManaged,
		OlderRouteWins: c.o.OlderRouteWins,
	}
}
