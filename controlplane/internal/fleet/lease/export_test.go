package lease

// Entries returns the number of processes' shares in all windows.
func (b *QuotaTable) Entries() (entries int) {
	for shard := range b.shards {
		for _, w := range b.checkpoint(shard, true) {
			entries += len(w.Shares)
			if w.shareOf(SettledProcess) != nil {
				entries--
			}
		}
	}
	return entries
}
