package lease

// Entries returns the number of shares in all windows.
func (b *QuotaTable) Entries() (entries int) {
	for shard := range b.shards {
		for _, w := range b.checkpoint(shard, true) {
			entries += len(w.Shares)
		}
	}
	return entries
}
