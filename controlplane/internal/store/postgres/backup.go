package postgres

import (
	"context"
	"errors"
	"io"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// Backup is Store.Backup without opening the store. It only reads from the database.
func (b *Backend) Backup(ctx context.Context, w io.Writer) error {
	return b.withConn(ctx, "copy", func(conn *pgx.Conn) error {
		r, err := b.downloadSnapshot(ctx, conn, &store.Notifier{})
		if err != nil {
			return err
		}
		_, err = r.Backup(ctx, w)
		return errors.Join(err, r.Close())
	})
}
