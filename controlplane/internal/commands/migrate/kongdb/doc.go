// Package kongdb reads the configuration in Kong's PostgreSQL tables as declarative documents, and notices later
// writes to them. It only reads, and works with PostgreSQL 9.5 or later.
//
// A row is its entity's declarative form, except for the types of a few columns. No code is specific to an entity.
package kongdb
