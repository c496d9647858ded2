# Everything that is done to this repository is one of these targets. They
# cover all modules of go.work.

GO ?= go

# The module paths of go.work. The root's comes first, and its pattern takes in
# the others.
MODULES = $(shell $(GO) list -m)
PACKAGES = $(addsuffix /...,$(MODULES))

# paths returns the import paths of folders.
paths = $(addprefix $(firstword $(MODULES))/,$(1))

# Each of these runs dozens of servers and processes. Beside other packages
# they make leases of a few seconds expire, so they run alone.
HEAVY = $(call paths,cmd/redlock test/integration test/reclaim)

# What takes longest begins first, or one processor would wait for it at the end.
LONGEST = $(call paths,zookeeper postgres etcd quorum test/difftest)

# It builds old commits, and has a target of its own.
COMPAT = $(call paths,test/compat)

# These modules require the oldest versions of their libraries that work.
OLDEST = contrib/goredis contrib/gocron contrib/prometheus

# It needs root, and has a target of its own.
PARTITION = $(call paths,test/partition)
AS_ROOT = -exec "sh \"$$PWD/scripts/as-root.sh\""

# All packages that may run side by side.
LIGHT = $(LONGEST) $(filter-out $(HEAVY) $(LONGEST) $(COMPAT) $(PARTITION),$(shell $(GO) list $(PACKAGES)))

# make test leaves these to make test-race. They test our tools, or they compile other people's
# locks and SQLite, which takes longer than their tests do.
EXTRA = $(call paths,test/bench% test/chaos test/scenarios test/internal/% test/gates test/interop test/metrics \
	internal/tools/install internal/tools/release internal/tools/rename)

# These tests have targets of their own. The first two fill all processors, and only the third
# needs Chromium and promtool.
INSTALL = TestInstall
CROWD = TestCrowdBesideLoad
PAGE = TestPage

# What the targets that run whole packages pass to go test. The mutants have a target of their own,
# and make sim has all seeds.
SUITE = -vet=off -skip '^($(INSTALL)|$(CROWD)|$(PAGE)|TestMutants)$$'
ROUNDS = 5

# vet and staticcheck look at what the race detector's build has compiled, as the tests use
# it: once for all. The version is fixed so that a new check never fails an old commit.
STATICCHECK = $(GO) run -exec "env GOFLAGS=-race" honnef.co/go/tools/cmd/staticcheck@v0.8.2

# Without shellcheck and pyflakes, which a machine may have in any version.
ACTIONLINT = $(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 -shellcheck= -pyflakes=

# What users run: the library, its stores and the command.
SHIPPED = ./... ./postgres/... ./etcd/... ./zookeeper/... ./cmd/redlock/...

# For another system vet compiles every import, the standard library too, only to learn its
# types. That code never runs, so it needs no optimisation and no debug information.
CROSSVET = CGO_ENABLED=0 $(GO) vet -gcflags='all=-N -l -dwarf=false'

# A compiler that collects its garbage less often is faster by a sixth. Tests that measure
# memory are not among these.
check compiled-race sim mutants test-oldest: export GOGC = 400

test test-race test-compat test-oldest test-threads test-install test-crowd test-page test-partition flaky chaos chaos-partition: export TMPDIR := $(shell sh scripts/scratch.sh)

# The race detector would keep every process for a second at its end.
test-race flaky: export GORACE = atexit_sleep_ms=0

# Only make test may skip what needs a missing server, and it sets this itself.
unexport REDLOCK_TEST_WITHOUT

.PHONY: help quick test test-race test-compat test-threads test-install test-crowd test-page flaky check soak chaos sim explore mutants
.PHONY: test-oldest test-partition chaos-partition scenarios bench rename release deps all-deps servers compiled-race

help: ## print this
	@sed -n 's/^\([a-z-]*\):.*## /\1	/p' $(MAKEFILE_LIST)

quick: ## the tests that need no server, without the race detector and the simulator's seeds: under a minute
	$(GO) test -short -parallel 8 -skip '^Test(Sim|Shell|Newcomers)$$' $$($(GO) list ./... | grep -v /internal/tools/install)

test: ## the library and the command on real servers of all four stores, which it installs if it can; STRICT=1 fails if it cannot
	@GO='$(GO)' sh scripts/test.sh '$(HEAVY)' '$(filter-out $(EXTRA),$(LIGHT))' -short -timeout 10m $(SUITE)

test-race: all-deps compiled-race ## all suites of test/README.md but compat and partition, in their long forms, with the race detector
	$(GO) test -race -timeout 12m $(SUITE) -p 1 $(HEAVY)
	@$(GO) test -race -timeout 12m $(SUITE) $(LIGHT)

# Never from the cache: Go cannot see that these tests build the code of today.
test-compat: deps ## the programs, scripts, data and commands of the released commits against today's code
	$(GO) test -count=1 -vet=off -timeout 10m $(COMPAT)

# go.work selects current libraries, so these modules get a workspace of their own. Compiling takes
# most of the time, so code outside the standard library is not optimised.
test-oldest: deps ## the modules of contrib with the oldest go-redis, gocron and client_golang that they support
	dir=$$(mktemp -d) && trap 'rm -r "$$dir"' EXIT && export GOWORK="$$dir/go.work" && \
		$(GO) work init $(foreach module,$(OLDEST),"$$PWD/$(module)") && \
		$(GO) test -vet=off -timeout 5m -gcflags='all=-N -l -dwarf=false' -gcflags=std= $(call paths,$(OLDEST))

# With the race detector these packages get one thread: internal/testutil/testaid/bubbles.go says why.
test-threads: ## the packages that use testing/synctest, on all threads and without the race detector
	$(GO) test -timeout 5m $(SUITE) $$($(GO) list \
		-f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' $(PACKAGES) | awk '/testing\/synctest/ { print $$1 }')

test-install: ## make a release of the work tree, and install it as users will
	$(GO) test -vet=off -run '^$(INSTALL)$$' ./internal/tools/install

test-crowd: deps ## a thousand commands compete on a busy machine
	$(GO) test -vet=off -timeout 5m -run '^$(CROWD)$$' ./cmd/redlock

test-page: deps ## the page of redlock monitor in Chromium, and its alert rules; installs both tools; SCREENSHOTS=folder
	@command -v chromedriver >/dev/null || sh scripts/install-deps.sh chromium chromium-driver
	@command -v promtool >/dev/null || sh scripts/install-deps.sh prometheus
	$(GO) test -vet=off -timeout 5m -run '^$(PAGE)$$' ./cmd/redlock -screenshots='$(abspath $(SCREENSHOTS))'

test-partition: ## Cluster, Sentinel and reconfiguration under real partitions; needs root or sudo; SHORT=1 leaves out the long tests
	$(GO) test $(AS_ROOT) -count=1 -vet=off -timeout 10m $(if $(filter-out 0,$(SHORT)),-short) $(PARTITION)

flaky: all-deps compiled-race ## the tests of test-race again and again, shuffled, on busy processors; lists what failed; ROUNDS=5
	@$(GO) list -export -test $(PACKAGES) >/dev/null
	@GO='$(GO)' sh scripts/flaky.sh '$(ROUNDS)' bin/flaky '$(HEAVY)' '$(LIGHT)' -timeout 20m $(SUITE)

check: ## formatting, vet, staticcheck, tidy go.mod files, other systems, the workflow
	@case "$$(sh scripts/missing-deps.sh)" in *gcc*) sh scripts/install-deps.sh gcc libc6-dev ;; esac
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then \
		echo "not formatted with gofmt:" $$unformatted >&2; exit 1; fi
	$(GO) vet -race -tags manpage $(PACKAGES)
	$(STATICCHECK) -tags manpage $(PACKAGES)
	@$(GO) list -m -f '{{.Dir}}' | while IFS= read -r dir; do \
		echo "$(GO) mod tidy -diff ($$dir)"; (cd "$$dir" && $(GO) mod tidy -diff) || exit 1; done
	GOOS=darwin GOARCH=arm64 $(CROSSVET) $(SHIPPED)
	GOOS=windows GOARCH=amd64 $(CROSSVET) $(SHIPPED)
	$(ACTIONLINT) .github/workflows/*.yml

# One package at a time: those that time real servers need the machine to themselves.
soak: all-deps ## the long tests: half an hour
	REDLOCK_SOAK=1 $(GO) test -p 1 -timeout 3h -count=1 -v -run 'Soak|Differential|AtScale' $(PACKAGES)

CHAOS_FLAGS = $(if $(SETUP),-setup='$(SETUP)') $(if $(SEED),-seed='$(SEED)') \
	$(if $(TIME),-time='$(TIME)') $(if $(PARALLEL),-parallel='$(PARALLEL)')

chaos: deps servers ## client processes on real servers under random faults; SETUP=five,etcd SEED=17 TIME=5m PARALLEL=4
	@$(GO) run ./test/chaos $(CHAOS_FLAGS)

# The folder is made first, so that it belongs to the user and make chaos can write there too.
chaos-partition: ## chaos on Cluster and Sentinel with real partitions; needs root or sudo; SETUP=split-cluster SEED=17 TIME=5m
	@mkdir -p bin/chaos
	@$(GO) run $(AS_ROOT) ./test/chaos -partition $(CHAOS_FLAGS)

CHOSEN_SEEDS = -v -run '^TestSim$$' -sim.seed="$(or $(SEED),0)" -sim.seeds="$(or $(SEEDS),0)" -sim.script="$(SCRIPT)"

sim: ## every simulator test with all its fixed seeds; or TestSim with SEED=17, SEEDS=100, SCRIPT='freeze(n1)@1s'
	$(GO) test ./internal/redis/sim -count=1 -timeout 1h $(if $(SEED)$(SEEDS)$(SCRIPT),$(CHOSEN_SEEDS),-skip '^TestMutants$$')

explore: ## every state of small configurations of waiters (internal/redis/explore)
	$(GO) test ./internal/redis/explore -count=1 -timeout 15m -v -run '^TestExplore$$' -explore.all

mutants: deps ## planted mistakes, each of which a test, the simulator, the explorer or chaos must catch
	$(GO) test ./quorum ./driver ./internal/redis/sim ./internal/redis/explore ./test/chaos -count=1 -timeout 15m -v -run '^TestMutants$$'

scenarios: deps ## the known failures of Redis locks, against redsync and ours, into test/scenarios/README.md: three minutes
	$(GO) run ./test/scenarios test/scenarios/README.md

bench: deps ## the benchmarks, beside other locks, into test/bench/README.md: about half an hour
	$(GO) run ./test/bench -table test/bench/README.md
	$(GO) run ./test/bench -stores test/bench/README.md
	$(GO) run ./test/bench -recipes test/bench/README.md
	$(GO) run ./test/bench -bursts test/bench/README.md
	$(GO) run ./test/bench -restarts test/bench/README.md

rename: ## set the public module path everywhere, and the installation steps that use it: make rename MODULE=github.com/you/redlock
	$(GO) run ./internal/tools/rename -module "$(MODULE)"

release: ## tag a version and build what users download: make release VERSION=v0.4.0; it publishes nothing
	@$(GO) run ./internal/tools/release "$(VERSION)" $(PLATFORMS)

deps:
	sh scripts/install-deps.sh

# Other versions of Redis, and Node.js for test/interop.
all-deps: deps servers
	@command -v node >/dev/null || sh scripts/install-deps.sh nodejs
	@command -v npm >/dev/null || sh scripts/install-deps.sh npm

servers:
	sh scripts/install-servers.sh

# The tests begin when all is compiled, so that the compiler does not starve them.
compiled-race:
	@echo "compiling the tests with the race detector"
	@$(GO) list -race -export -test $(PACKAGES) >/dev/null
