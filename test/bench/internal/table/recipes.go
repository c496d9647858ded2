package table

import (
	"context"
	"fmt"
)

// WriteRecipes measures the command beside other programs, a change of leader, and what the
// Prometheus collector costs. It rewrites their parts of the page.
func WriteRecipes(ctx context.Context, c Config) error {
	if err := checkPage(c.Path, recipeParts(machine{}, c, nil, nil, section{})); err != nil { // before minutes are spent
		return err
	}
	m, err := thisMachine(ctx, "github.com/prometheus/client_golang")
	if err != nil {
		return err
	}
	timed, err := runPrograms(ctx)
	if err != nil {
		return err
	}
	successions, err := runSuccessions(ctx)
	if err != nil {
		return err
	}
	list := []section{collectorSection(c.Duration)}
	if err := runRounds(ctx, list, c.Rounds, c.Progress); err != nil {
		return err
	}
	m.loadAfter = loadAverage()
	fmt.Fprint(c.Verdicts, verdicts(list), leaderVerdicts(successions))
	return rewritePage(c.Path, recipeParts(m, c, timed, successions, list[0]))
}

// recipeParts returns the parts of the page that WriteRecipes owns.
func recipeParts(m machine, c Config, timed []timedProgram, successions []succession, collector section) []part {
	return []part{programsPart(timed), leaderPart(successions), collectorPart(collector), {name: "recipes machine", text: m.table(c)}}
}
