package explore

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	maxNodes     = 3
	maxProcesses = 3
	maxCallers   = 4

	name = "name"
	ttl  = 2 * time.Second
	// start is the time of the first state.
	start = monotime.Instant(time.Second)
)

// Config says who wants the name, what may go wrong, and which orders are visited.
type Config struct {
	Nodes int
	// Callers come in this order, each at any moment. They are sorted by their processes.
	Callers []Caller
	// Settled is how many have come before the search begins, each when all was quiet.
	Settled int
	// Cut has for each process the set of nodes that it cannot reach.
	Cut [maxProcesses]uint8
	// Tie has all processes read the same microsecond, so that tickets and proposals are equal.
	Tie bool
	// Counters and Floors are by how much those of each node are ahead of the time, if it has any.
	// Leads below 128 keep the steps between tokens at 1, so that no random step hides a collision.
	Counters, Floors [maxNodes]uint64
	// Kept is for how long a bare quorum keeps the name.
	Kept time.Duration

	// Faults is how many things go wrong at most, each at any moment. Of has their kinds.
	Faults int
	Of     []Kind
	// Within is by when every caller has been served. Zero demands that no timer is needed.
	Within time.Duration

	// Split lets others come between the SET of a frame and its counting.
	Split bool
	// Prompt leaves out the orders in which anything comes between an answer and its arrival.
	Prompt bool
	// Detours, unless zero, leaves out the orders that depart more often from a fixed one.
	Detours int8
}

// Caller takes the name once, and releases it.
type Caller struct {
	Process int
	Mode    protocol.Mode
	// Holds is how long it keeps the lease.
	Holds time.Duration
	// Tries has it give up if the name is held.
	Tries bool
	// Passes has it move the lease out in place of a release. The last caller takes it over.
	Passes bool
	// Dies ends its process as soon as it has settled.
	Dies bool
}

// giver returns the caller whose lease c takes over, or -1.
func (cfg *Config) giver(c int) int {
	if c < len(cfg.Callers)-1 {
		return -1
	}
	return slices.IndexFunc(cfg.Callers, func(c Caller) bool { return c.Passes })
}

func (cfg *Config) processes() int { return cfg.Callers[len(cfg.Callers)-1].Process + 1 }

func (cfg *Config) reaches(process, node int) bool { return cfg.Cut[process]>>node&1 == 0 }

// micros is what the nodes' clocks show at now.
func micros(now monotime.Instant) int64 { return now.Sub(0).Microseconds() + 9_000_000 }

// clocksAt is what the clocks of all processes show at now.
func clocksAt(now monotime.Instant) monotime.Clocks { return monotime.Clocks{Wall: micros(now) / 1000} }

// state is all processes, nodes and messages at one moment. Copies share what it points to, so that is never changed.
type state struct {
	processes [maxProcesses]*process
	servers   [maxNodes]*server
	wires     [maxProcesses][maxNodes]wire
	facts
}

// facts is the part of a state that no process and no node has.
type facts struct {
	now monotime.Instant
	// highest is the largest token so far, and written the largest of a writer.
	highest, written uint64
	// broken has for each caller when its lease was broken, or zero.
	broken [maxCallers]monotime.Instant
	// behind has for each caller the set of those that waited in the queue when it came.
	behind        [maxCallers]uint8
	dead, stopped [maxProcesses]bool
	came, faults  uint8
	// freed tells that an operator has deleted a lease.
	freed bool
}

// wire is what is under way between a process and a node, beside the batches of the process.
type wire struct {
	// answers belong to the first operations of those batches. half is the SET of the next.
	answers []*outcome
	half    *outcome
	wakes   []wake
	// stray was written to a connection that has broken. The node will still read it.
	stray *request
}

func (w *wire) addTo(s *sum) {
	s.add(sum(len(w.answers)))
	for _, o := range w.answers {
		s.add(o.sum)
	}
	for i := range w.wakes {
		s.add(w.wakes[i].sum)
	}
	if w.half != nil {
		s.add(w.half.sum)
	}
	if w.stray != nil {
		s.add(w.stray.sum)
	}
}

// sum stands for the state. If symmetric, it is the same when nodes change places.
func (s *state) sum(cfg *Config, symmetric bool) sum {
	all := sumOf(s.facts)
	nodes := make([]sum, cfg.Nodes, maxNodes)
	for i, p := range s.processes[:cfg.processes()] {
		all.add(p.rest)
		for n := range nodes {
			nodes[n].add(p.nodes[n] ^ s.servers[n].sum)
			s.wires[i][n].addTo(&nodes[n])
		}
	}
	if symmetric {
		slices.Sort(nodes)
	}
	for _, node := range nodes {
		all.add(node)
	}
	return all
}
