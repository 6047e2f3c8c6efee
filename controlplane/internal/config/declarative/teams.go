package declarative

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/bulk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// OpenTeams is Open for a whole configuration, which deletes regardless of tags. It also takes files with different _info.select_tags.
// The files with the same tags are then a team, whose _info applies only to their own entities.
func OpenTeams(ctx context.Context, paths []string, except ...string) (*Input, error) {
	return open(ctx, paths, except, mergeTeams)
}

func mergeTeams(sources []*sourceFile) (*Files, error) {
	byTags := map[string][]*sourceFile{}
	tagged := map[string]bool{}
	for _, source := range sources {
		tags, _ := schema.Get(source.top, "_info.select_tags").([]any)
		key := fmt.Sprint(tagSet(tags)) // sorted
		byTags[key] = append(byTags[key], source)
		if len(tags) > 0 {
			tagged[key] = true
		}
	}
	if len(tagged) < 2 {
		return mergeSources(sources)
	}

	var teams []*Files
	var withoutInfo []*sourceFile
	for _, key := range slices.Sorted(maps.Keys(byTags)) {
		team, err := mergeSources(byTags[key])
		if err != nil {
			return nil, err
		}
		teams = append(teams, team)
		for _, source := range team.sources {
			bare := *source
			bare.top = maps.Clone(source.top)
			delete(bare.top, "_info")
			withoutInfo = append(withoutInfo, &bare)
		}
	}

	files, err := mergeSources(withoutInfo)
	if err != nil {
		return nil, err
	}
	files.teams = teams
	return files, nil
}

type teamsKey struct{}

// WithTeams returns the context in which to load the document, so that each team's _info applies.
func (in *Input) WithTeams(ctx context.Context) context.Context {
	if in.files == nil {
		return ctx
	}
	return context.WithValue(ctx, teamsKey{}, in.files.teams)
}

// teamPart is one team's part of a document.
type teamPart struct {
	top  schema.Object
	info deckInfo
}

// readTeams reads the _info of the teams that WithTeams has passed, if any.
func (f *flattener) readTeams() {
	ctx := f.source.ctx
	teams, _ := ctx.Value(teamsKey{}).([]*Files)
	if len(teams) > 0 && !bulk.IsStartupFile(ctx) {
		f.s.warn(ctx, "the files have different select_tags, so they need one apply per team, unless they are declarative_config")
	}
	for _, team := range teams {
		warn := func(line string) { f.s.warn(ctx, team.Locate(line)) }
		own := flattener{s: f.s, source: &documentSource{ctx: WithWarnings(ctx, warn)}, errs: schema.Object{}}
		own.readDeckInfo(team.merged["_info"])
		for _, line := range errorLines("", own.errs) {
			warn(line)
		}
		f.ignoresSkipConsumers = f.ignoresSkipConsumers || own.ignoresSkipConsumers
		f.teams = append(f.teams, teamPart{top: team.merged, info: own.info})
	}
}

// useInfoOfTeam selects the _info of the team, if any, that has the entity at a path.
func (f *flattener) useInfoOfTeam(at *pathNode) {
	for at.parent != nil {
		at = at.parent
	}
	index := at.index
	for _, team := range f.teams {
		list, _ := team.top[at.key].([]any)
		if index < len(list) {
			f.info = team.info
			return
		}
		index -= len(list)
	}
}
