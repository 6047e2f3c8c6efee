package reject

// Mistake is a value that the schema accepts, but that cannot have been meant, and leaves something open. An example is
// the denial of one group named "banned,other".
type Mistake struct {
	// Field is the path of a top-level field, or of a member of one, such as config.deny.
	Field string
	// Message says what is wrong and what to write. It has no secret.
	Message string
}
