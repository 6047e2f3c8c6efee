package router

// IndexCandidates returns the number of entries that the indexes along a request's path do not rule out.
func (t *Table) IndexCandidates(q *Request) (n int) {
	count := func(node *tree, _ string) {
		if node.storage != storageIndex {
			return
		}
		for _, l := range node.extra.index.appendLists(nil, q) {
			n += len(l.entries)
		}
	}
	t.eachTree(q, func(tr *tree) { tr.walk(q.Path, count) })
	return n
}
