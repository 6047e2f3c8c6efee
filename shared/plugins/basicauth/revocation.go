package basicauth

import (
	"sync"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// rechecking serializes the password checks of open streams, because the cache refuses a check when too many are waiting.
var rechecking sync.Mutex

// Revokes implements pdk.RevocableCredential. A new hash of the same password revokes nothing.
func (c *Credential) Revokes(a pdk.Admission) bool {
	old := a.Previous.(*Credential)
	if c.Username != old.Username {
		return true
	}
	if c.Password == old.Password {
		return false
	}
	if a.Secret == "" {
		return true
	}
	rechecking.Lock()
	defer rechecking.Unlock()
	valid, err := hashCache().check(c.ID, c.Password, a.Secret, entity.RefID(c.Consumer))
	return err != nil || !valid
}
