package pdk

// RevocableCredential is implemented by a [Credential.Entity] that decides which configuration changes end
// its open streams. Without it, a change to any field but the ID, tags and timestamps does. Deleting the
// credential or its consumer always does.
type RevocableCredential interface {
	// Revokes is called on the current version of the credential, outside the request's goroutine.
	Revokes(a Admission) bool
}

// Admission describes how a request that is still open was authenticated.
type Admission struct {
	// Previous is the last version of the credential entity that did not revoke the request.
	Previous any
	// Secret is [Credential.Secret]. It is "" if another plugin, such as session, authenticated the request.
	Secret string
	// Then is the configuration that admitted the request, and Now is the current one. So that a long stream keeps no
	// old configuration, Then remembers only the lookups made in the first call of Revokes. Any other lookup uses the
	// configuration of the previous call.
	Then, Now View
	// Last is the configuration of the previous call, or in the first call the one that admitted the request.
	Last View
}
