// Package postgres keeps a store in PostgreSQL, shared by any number of control planes. It
// refuses a schema newer than its own, and touches nothing outside the schema sluice.
//
// PostgreSQL holds the only durable copy, as the records that package bolt defines. Each process
// keeps a disposable replica and runs transactions on it, so the number of round trips does not
// depend on how much a transaction reads:
//
//   - A read asks for the newest commit, and fetches changed records only if the replica is behind.
//     The reads of one request ask once; see store.WithOneSync.
//   - A write takes an advisory lock and does the same check, then sends its records with COMMIT.
//     The replica commits only after PostgreSQL has.
//   - A poll keeps the replica current between reads. LISTEN/NOTIFY only wakes it.
//
// Every commit has a sequence number and a random token. A replica whose last commit is unknown
// to the database is rebuilt: it was too far behind, or the database was restored or lost commits.
package postgres
