package schema

import "github.com/sluice-gateway/sluice/shared/schema/fielddef"

// The types that declare warnings. Package fielddef documents them.
type (
	// Rule is [fielddef.Rule].
	Rule = fielddef.Rule
	// RuleType is [fielddef.RuleType].
	RuleType = fielddef.RuleType
	// Clause is [fielddef.Clause].
	Clause = fielddef.Clause
	// NameKind is [fielddef.NameKind].
	NameKind = fielddef.NameKind
)

// Types of rules.
const (
	RuleIgnored      = fielddef.RuleIgnored
	RuleRisk         = fielddef.RuleRisk
	RuleReference    = fielddef.RuleReference
	RuleScheme       = fielddef.RuleScheme
	RuleConsumer     = fielddef.RuleConsumer
	RulePreflight    = fielddef.RulePreflight
	RuleDenial       = fielddef.RuleDenial
	RuleIgnoredValue = fielddef.RuleIgnoredValue
	RuleStore        = fielddef.RuleStore
	RuleName         = fielddef.RuleName
)

// Kinds of names; see [fielddef.NameKind].
const (
	NameText         = fielddef.NameText
	NameGroup        = fielddef.NameGroup
	NameHeader       = fielddef.NameHeader
	NameHeaderList   = fielddef.NameHeaderList
	NameHeaderValue  = fielddef.NameHeaderValue
	NameCookie       = fielddef.NameCookie
	NameArgument     = fielddef.NameArgument
	NameMember       = fielddef.NameMember
	NameJSONPath     = fielddef.NameJSONPath
	NameClaim        = fielddef.NameClaim
	NameClaimStep    = fielddef.NameClaimStep
	NameScope        = fielddef.NameScope
	NameScopeList    = fielddef.NameScopeList
	NameHost         = fielddef.NameHost
	NameOrigin       = fielddef.NameOrigin
	NameMethod       = fielddef.NameMethod
	NameMediaType    = fielddef.NameMediaType
	NamePath         = fielddef.NamePath
	NamePathTemplate = fielddef.NamePathTemplate
	NameRoutePath    = fielddef.NameRoutePath
	NamePattern      = fielddef.NamePattern
	NameSource       = fielddef.NameSource
	NameUser         = fielddef.NameUser
)

// Ignored is [fielddef.Ignored].
func Ignored(paths string) Rule { return fielddef.Ignored(paths) }

// IgnoredValues is [fielddef.IgnoredValues].
func IgnoredValues(paths string, reason func(value string) string) Rule {
	return fielddef.IgnoredValues(paths, reason)
}

// Risk is [fielddef.Risk].
func Risk(text string) Rule { return fielddef.Risk(text) }

// RefersTo is [fielddef.RefersTo].
func RefersTo(paths string, targets ...string) Rule { return fielddef.RefersTo(paths, targets...) }

// DeniesBy is [fielddef.DeniesBy].
func DeniesBy(paths string, targets ...string) Rule { return fielddef.DeniesBy(paths, targets...) }

// Matches is [fielddef.Matches].
func Matches(kind NameKind, paths string) Rule { return fielddef.Matches(kind, paths) }

// NeedsScheme is [fielddef.NeedsScheme].
func NeedsScheme(paths string, schemes ...string) Rule {
	return fielddef.NeedsScheme(paths, schemes...)
}

// NeedsConsumer is [fielddef.NeedsConsumer].
func NeedsConsumer() Rule { return fielddef.NeedsConsumer() }

// NeedsStore is [fielddef.NeedsStore].
func NeedsStore(state string) Rule { return fielddef.NeedsStore(state) }

// NeedsPreflight is [fielddef.NeedsPreflight].
func NeedsPreflight() Rule { return fielddef.NeedsPreflight() }
