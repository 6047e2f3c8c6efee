package bolt

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
)

// layoutVersion is the first format with the bucket layout shown in the package comment.
const layoutVersion = 1

// migration upgrades the layout by one version.
type migration struct {
	from uint32
	name string
	run  func(b *bbolt.Tx) error
}

// migrations lists the migrations in order. A layout change raises layoutVersion to
// vocabulary.CurrentFormat, and adds one from each earlier format.
var migrations []migration

func readVersion(b *bbolt.Tx) (uint32, error) {
	meta := b.Bucket(bucketMeta)
	if meta == nil {
		return 0, fmt.Errorf("%w: bucket meta is missing", store.ErrDamaged)
	}
	v := meta.Get(keyVersion)
	if len(v) != 4 {
		return 0, fmt.Errorf("%w: the layout version is missing", store.ErrDamaged)
	}
	need := decodeFormat(v, meta.Get(keyNeed))
	return need.Format, CheckFormat(need)
}

// migrate upgrades the layout to the given version, with one transaction per step.
func migrate(db *bbolt.DB, steps []migration, to uint32) (migrated bool, err error) {
	for {
		var version uint32
		if err := db.View(func(b *bbolt.Tx) (err error) {
			version, err = readVersion(b)
			return err
		}); err != nil || version >= to {
			return migrated, err
		}

		step := -1
		for i := range steps {
			if steps[i].from == version {
				step = i
			}
		}
		if step < 0 {
			return migrated, fmt.Errorf("no migration from layout %d", version)
		}

		err := db.Update(func(b *bbolt.Tx) error {
			if err := steps[step].run(b); err != nil {
				return err
			}
			return b.Bucket(bucketMeta).Put(keyVersion, binary.BigEndian.AppendUint32(nil, version+1))
		})
		if err != nil {
			return migrated, fmt.Errorf("migrate from layout %d (%s): %w", version, steps[step].name, err)
		}
		migrated = true
	}
}
