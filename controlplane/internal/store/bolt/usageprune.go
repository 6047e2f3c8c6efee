package bolt

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"

	"go.etcd.io/bbolt"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
)

// usagePage bounds the records that one transaction of Prune or Export visits.
const usagePage = 4096

// pageFunc visits the records from a key on, and returns the key of the next page, or nil after the last.
type pageFunc func(tx *bbolt.Tx, from []byte) (next []byte, err error)

// eachPage runs each page in its own transaction, and calls the function then after each one.
func eachPage(ctx context.Context, transact func(func(*bbolt.Tx) error) error, page pageFunc, then func() error) error {
	for from := []byte{}; from != nil; {
		var next []byte
		err := transact(func(tx *bbolt.Tx) (err error) {
			next, err = page(tx, from)
			next = bytes.Clone(next)
			return err
		})
		if err != nil {
			return err
		}
		if err := then(); err != nil {
			return err
		}

		if err := ctx.Err(); err != nil {
			return err
		}
		from = next
	}

	return nil
}

// Prune implements usage.Ledger. It also moves the days that are no longer recent to bucketPast.
func (l *Ledger) Prune(ctx context.Context, today usage.Day, keep usage.Retention) error {
	h := keep.Horizon(today)
	if err := l.update(func(tx *bbolt.Tx) error { return raiseHorizon(tx, h) }); err != nil {
		return err
	}
	if err := l.foldAll(); err != nil {
		return err
	}
	for _, page := range []pageFunc{pruneAccounts(today, h), pruneNumbers(usageCredential, today), pruneNumbers(usageSource, today)} {
		if err := eachPage(ctx, l.update, page, func() error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

func pruneAccounts(today usage.Day, h usage.Horizon) pageFunc {
	firstDay := h.Day.Month(0)
	return func(tx *bbolt.Tx, from []byte) (next []byte, err error) {
		var page []storedAccount
		for a := range storedAccounts(tx, from, nil) {
			if len(page) == usagePage {
				next = a.key[:]
				break
			}
			page = append(page, *a)
		}

		for i := range page {
			account := page[i].decode()
			expire(&account, firstDay, h.Month)
			if err := page[i].replace(tx, account, today); err != nil {
				return nil, err
			}
		}
		return next, nil
	}
}

// expire replaces the days before firstDay by their months' totals, and deletes those before firstMonth.
func expire(a *usage.Account, firstDay, firstMonth usage.Day) {
	totals := map[usage.Day]usage.Requests{}
	for day, requests := range a.Days {
		if day < firstDay {
			addIn(totals, day.Month(0), requests)
			delete(a.Days, day)
		}
	}
	for month, total := range totals {
		raiseIn(a.Months, month, total)
	}
	maps.DeleteFunc(a.Months, func(month usage.Day, _ usage.Requests) bool { return month < firstMonth })
}

// pruneNumbers deletes the expired entries of bucketRecent whose keys start with table.
func pruneNumbers(table byte, today usage.Day) pageFunc {
	return func(tx *bbolt.Tx, from []byte) (next []byte, err error) {
		var expired [][]byte
		visited := 0
		for key, value := range entriesFrom(tx, bucketRecent, []byte{table}, from) {
			if visited == usagePage {
				next = key
				break
			}
			visited++
			if usage.Day(binary.BigEndian.Uint32(value)) <= today {
				expired = append(expired, append([]byte{table}, key...))
			}
		}
		return next, deleteKeys(tx.Bucket(bucketRecent), expired)
	}
}
