package session

import "github.com/sluice-gateway/sluice/shared/schema"

var sessionsDescriptions = schema.Descriptions{
	"session_id": "Session ID from the cookie.",
	"expires":    "Expiry time, in Unix seconds.",
	"data":       "Encrypted session data.",
	"audience":   "Session audience, stored with store_metadata.",
	"subject":    "Session subject, stored with store_metadata.",
}
