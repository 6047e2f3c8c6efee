package basicauth

import (
	"errors"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// KongMark goes before a hash in Kong's form that stands where passwords are in clear: a
// document that does not say whether it was transformed.
const KongMark = "$kong-sha1$"

// concealed remembers at the control plane which hash is of which password, so that a
// document that is loaded again and again is not slow each time.
var concealed = sync.OnceValue(newVerdicts)

// conceal makes the stored form of the password that o has in clear. A text that is a hash
// by its form, or that is what is stored, stays: a dump can be written back. A document may
// have thousands of passwords: theirs are brought into Kong's form, which takes no time,
// and are upgraded with the others.
func conceal(o schema.Object, op schema.Op, stored schema.Object) error {
	password, _ := o["password"].(string)
	consumer, _ := o["consumer"].(schema.Object)
	consumerID, _ := consumer["id"].(string)
	was, _ := stored["password"].(string)
	old, _ := stored["consumer"].(schema.Object)
	same := was != "" && old["id"] == consumerID
	if password == was && was != "" {
		if op == schema.Update && !same && !strings.HasPrefix(was, markArgon) {
			// Kong's form has the consumer in it: the password would be good no more.
			return errors.New("all or none of these fields must be set: 'password', 'consumer.id'")
		}
		return nil
	}
	is, err := hashed(password)
	if err != nil {
		return schema.Violate("password", err.Error())
	}
	kongs, marked := strings.CutPrefix(password, KongMark)
	marked = marked && isKongs(kongs)
	switch {
	case is:
	case op == schema.DeclareStored && isKongs(password), marked:
		if marked {
			password = kongs
		}
		o["password"] = password
		if rest, wrapped := strings.CutPrefix(was, markWrapped); wrapped && same && wraps(was, rest, password) {
			o["password"] = was
		}
	case op == schema.DeclareStored:
		return schema.Violate("password", "expected a hash, because the document is marked as already transformed")
	case op == schema.Declare:
		o["password"] = digest(password, consumerID)
		if same && isOf(was, password, consumerID) {
			o["password"] = was
		}
	case same && strings.HasPrefix(was, markArgon) && isOf(was, password, consumerID):
		o["password"] = was // writing the same again changes nothing
	default:
		o["password"] = hash(password)
	}
	return nil
}

// isOf tells whether a stored hash is that of a password.
func isOf(was, password, consumerID string) bool {
	if rest, wrapped := strings.CutPrefix(was, markWrapped); wrapped {
		return wraps(was, rest, digest(password, consumerID))
	}
	good, err := concealed().check("", was, password, consumerID)
	return err == nil && good
}

// wraps tells whether a hash is the upgrade of another one.
func wraps(stored, rest, kongs string) bool {
	v := concealed()
	if good, known := v.Known(v.Key("", stored, kongs)); known {
		return good
	}
	if !verifyDerived(rest, kongs) {
		return false
	}
	v.remember("", stored, kongs)
	return true
}

// upgrade returns a credential whose password is in Kong's form with a better one.
func upgrade(o schema.Object) schema.Object {
	password, _ := o["password"].(string)
	if !isKongs(password) {
		return o
	}
	out := schema.Clone(o)
	wrapped := wrap(password)
	out["password"] = wrapped
	concealed().remember("", wrapped, password)
	return out
}

// derives tells whether conceal has to derive a key, which takes tens of milliseconds: for a
// document only where it can't tell by what it remembers that a password is the stored one.
func derives(in schema.Object, op schema.Op, stored schema.Object) bool {
	password, _ := in["password"].(string)
	was, _ := stored["password"].(string)
	if is, _ := hashed(password); is || password == "" || password == was {
		return false
	}
	if op != schema.Declare && op != schema.DeclareStored {
		return true
	}
	if was == "" || isKongs(was) {
		return false
	}
	if strings.HasPrefix(was, markWrapped) {
		kongs, marked := strings.CutPrefix(password, KongMark)
		if !marked && op == schema.Declare {
			consumer, _ := stored["consumer"].(schema.Object)
			consumerID, _ := consumer["id"].(string)
			kongs = digest(password, consumerID)
		}
		password = kongs
	}
	v := concealed()
	_, known := v.Known(v.Key("", was, password))
	return !known
}
