package llm

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// maxToolName is the length of the longest tool name that OpenAI and Bedrock accept. Anthropic accepts
// longer ones, and agents use them for MCP tools.
const maxToolName = 64

// toolNames maps the shortened tool names of a request to the client's.
type toolNames struct {
	original map[string]string
	bytes    int
}

// providerToolName shortens a name that is too long. The result is the same in every request.
func (c *Call) providerToolName(v any) any {
	name := text(v)
	if len(name) <= maxToolName {
		return v
	}
	sum := sha256.Sum256([]byte(name))
	suffix := fmt.Sprintf("_%x", sum[:4])
	short := strings.ToValidUTF8(name[:maxToolName-len(suffix)], "") + suffix
	if c.toolNames == nil {
		c.toolNames = &toolNames{original: map[string]string{}}
	}
	c.toolNames.original[short] = strings.Clone(name)
	c.toolNames.bytes += 2*maxToolName + len(name)
	return short
}

// clientToolName reverses providerToolName.
func (c *Call) clientToolName(v any) any {
	if c.toolNames == nil {
		return v
	}
	if name, ok := c.toolNames.original[text(v)]; ok {
		return name
	}
	return v
}

// RetainedBytes returns the size of what the call keeps of the request to translate the response.
func (c *Call) RetainedBytes() int {
	if c.toolNames == nil {
		return 0
	}
	return c.toolNames.bytes
}
