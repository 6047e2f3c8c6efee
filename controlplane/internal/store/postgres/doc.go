// Package postgres keeps a store in PostgreSQL, shared by any number of control planes.
package postgres
