package usage

import (
	"cmp"
	"slices"
)

// Order sorts rows by a number of requests. The zero value is the order of CompareRows, which also breaks ties.
type Order struct {
	// Class is one of Classes, or "" for all requests.
	Class     string
	Ascending bool
}

// Comparison returns the function that sorts in this order.
func (o Order) Comparison() func(a, b Row) int {
	class := slices.Index(Classes[:], o.Class)
	count := func(r *Row) int64 {
		if class < 0 {
			return r.Requests.Total()
		}
		return r.Requests[class]
	}

	return func(a, b Row) int {
		order := cmp.Compare(count(&a), count(&b))
		switch {
		case order == 0:
			return CompareRows(a, b)
		case o.Ascending:
			return order
		}
		return -order
	}
}

// Ranking is a page of rows, with the totals of all pages.
type Ranking struct {
	Rows      []Row
	Consumers int
	Requests  Requests
}
