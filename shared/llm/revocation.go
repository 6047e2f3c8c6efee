package llm

// RevokedEvent returns the last event of a stream whose credential was revoked. It is an error in both
// OpenAI's and Anthropic's format. Without it, their clients would take the text so far for the whole answer.
func (s *Stream) RevokedEvent() string {
	return "event: error\ndata: " + `{"type":"error","error":{"type":"authentication_error","message":"access was revoked"}}` + "\n\n"
}
