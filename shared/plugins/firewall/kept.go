package firewall

// bytesPerMatch is about the size of Coraza's record of a match or of a variable, without its texts.
const bytesPerMatch = 256

// keptMemory is what the operator's rules have left in a transaction, in bytes.
type keptMemory struct {
	// rules is how many of the matched rules are counted in matches.
	rules             int
	matches, reserved int64
}

// reserveKept takes the matches of the operator's rules, and the variables of TX, from the memory budget. Each rule's share is
// bounded by checkGrowth, but there can be thousands of rules.
func (in *inspection) reserveKept() error {
	if in.program.lastLine == 0 {
		return nil
	}

	k := &in.kept
	for _, m := range in.tx.MatchedRules()[k.rules:] {
		k.rules++
		if r := in.program.rules[m.Rule().ID()]; r == nil || !r.isOwn {
			continue
		}
		for _, data := range m.MatchedDatas() {
			k.matches += int64(bytesPerMatch + len(data.Value()) + len(data.Message()) + len(data.Data()))
		}
	}

	size := k.matches
	for _, variable := range in.tx.Variables().TX().FindAll() {
		size += int64(bytesPerMatch + len(variable.Key()) + len(variable.Value()))
	}
	if size <= k.reserved {
		return nil
	}

	if err := in.x.Reserve(size - k.reserved); err != nil {
		return err
	}
	in.x.ReleaseAfterPhase(size - k.reserved)
	k.reserved = size
	return nil
}
