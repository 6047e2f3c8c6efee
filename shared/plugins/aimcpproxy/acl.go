package aimcpproxy

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// rules is an access control list. An empty Allow allows nobody, and a nil one everybody.
type rules struct {
	Allow []string `json:"allow"`
	Deny  []string `json:"deny"`
	// ofTool is false for default_acl.
	ofTool bool
}

// subject is a name by which rules can match the caller.
type subject struct {
	kind, name string
	// denyOnly is set if the name counts only for the deny list.
	denyOnly bool
}

// decision is the result of rules, and the subject that they matched, if any.
type decision struct {
	denied, ofTool bool
	subject
}

func (r *rules) isSet() bool { return r.Allow != nil || r.Deny != nil }

func (r *rules) decide(subjects []subject, needsClaim bool) decision {
	d := decision{denied: r.Allow != nil, ofTool: r.ofTool}
	hasClaim := slices.ContainsFunc(subjects, func(s subject) bool { return s.kind == byToken && !s.denyOnly })
	if needsClaim && !hasClaim {
		d.denied = r.isSet()
		return d
	}
	for _, s := range subjects {
		if slices.Contains(r.Deny, s.name) {
			return decision{denied: true, ofTool: r.ofTool, subject: s}
		}
		if d.denied && !s.denyOnly && slices.Contains(r.Allow, s.name) {
			d = decision{ofTool: r.ofTool, subject: s}
		}
	}
	return d
}

// decide applies the rules for a tool name. to.tool is nil for the tool of an MCP server.
func (p *plugin) decide(x *pdk.Exchange, subjects []subject, name string, to target) decision {
	needsClaim := p.AttributeType == byToken
	if to.tool != nil && p.Mode != listener {
		return to.tool.ACL.decide(subjects, needsClaim)
	}

	if to.tool != nil {
		d := to.tool.ACL.decide(p.subjectsFor(to.toolSet, x), needsClaim || to.AttributeType == byToken)
		if d.denied || !p.hasRules {
			return d
		}
	}

	if t := p.byName[name]; t != nil {
		return t.ACL.decide(subjects, needsClaim)
	}

	for _, t := range p.tools {
		if !strings.EqualFold(t.Name, name) {
			continue
		}
		if d := t.ACL.decide(subjects, needsClaim); d.denied { // the server may ignore case
			return d
		}
	}
	return p.defaults.decide(subjects, needsClaim)
}

// permits decides and audits a call.
func (p *plugin) permits(x *pdk.Exchange, name string, to target) bool {
	var buffer [8]subject
	d := p.decide(x, p.appendSubjects(buffer[:0], x), name, to)
	if r, ok := (*x.Slot(p.slot)).(*request); ok {
		r.audit(name, d)
	}
	return !d.denied
}

// lists decides and audits whether a tool is listed.
func (r *request) lists(subjects []subject, name string, to target) bool {
	d := r.decide(r.x, subjects, name, to)
	r.audit(name, d)
	return !d.denied
}
