# Every target works in a clean checkout. docs/internals/testing.md describes the tests.
STATICCHECK = honnef.co/go/tools/cmd/staticcheck@v0.8.2
NFPM = github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1

.PHONY: build install dist image check docs vulncheck record-release bench
.PHONY: release-check platforms interop whole members stress mutants soak sim sim-transactions disasters fuzz chaos attack authorization

# Without this, go test tries only a sample of the seeds and cases (internal/testkit/testsize).
export KLAMM_TESTS = full

STAMP = $(shell test -e .git && git log -1 --format='-X main.stamp=%H,%cI' 2>/dev/null)
BINARY = bin/klamm
build:
	CGO_ENABLED=0 go build -trimpath -ldflags '-s -w $(STAMP)' -o '$(BINARY)' ./cmd/klamm

# The program, its completions, man pages and manual, and the notices of its libraries.
PREFIX ?= /usr/local
install: build
	bash packaging/install.sh '$(BINARY)' "$(DESTDIR)$(PREFIX:~%=$(HOME)%)"

# An archive for each target, Debian and RPM packages for those of Linux, and their checksums, in dist/.
TARGETS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
dist: build
	GOBIN='$(CURDIR)/bin' go install $(NFPM)
	bash packaging/dist.sh $(TARGETS)

# The image of Dockerfile, by docker, podman or buildah. The default format of the last two has no health check.
CONTAINER ?= docker
image:
	BUILDAH_FORMAT=docker $(CONTAINER) build -t klamm .

# All tests, or the named SUITES. SUITES=list lists them. Some need root.
release-check:
	@bash .ci/release-check $(SUITES)

# The package, the image and the chart in a virtual machine, and the arm64 binary; or the named PARTS. It needs root.
platforms:
	bash interop/platforms/run.sh $(PARTS)

# The tests of PACKAGES that match RUN, COUNT times, beside a busy loop on each core. TAGS=interop is for those in interop/.
PACKAGES = ./...
COUNT = 10
stress:
	$(if $(TAGS),$(SETUP) &&) bash internal/testkit/testcluster/stress.sh -tags '$(TAGS)' -count=$(COUNT) -run '$(RUN)' $(PACKAGES)

check:
	GOBIN='$(CURDIR)/bin' go install $(STATICCHECK)
	bash .ci/lint
	go test ./internal/testkit/arch

# Writes the generated parts of the manual. The same tests fail while a page is out of date.
docs:
	KLAMM_DOCS=write go test -count=1 -run '^TestGenerated' \
		$$(grep -rl --include='*_test.go' 'manual\.Check' ./cmd ./internal | xargs -n 1 dirname | sort -u)

# Known vulnerabilities in code that klamm calls, with the installed release of Go. VULNDB can be a file:// copy of the database.
vulncheck:
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 $(if $(VULNDB),-db $(VULNDB)) ./cmd/klamm

# Whole clusters in simulated time: new seeds for TIME, or else SEEDS (such as 1-20) and the scripted tests that match
# SCRIPTS. REPEAT runs each that often, and FLAGS go to the test.
TIME = 5m
given = $(if $(filter command line,$(origin $2)),$1 '$(value $2)')
RUNS = $(or $(strip $(call given,-seeds,SEEDS) $(call given,-scripts,SCRIPTS)),-time $(TIME)) $(call given,-repeat,REPEAT)
whole:
	go run ./internal/testkit/simtime/run $(RUNS) -- $(FLAGS)

# The same for changes of etcd's members, with a real etcd.
members:
	go run ./internal/testkit/simtime/run -package ./internal/testkit/members $(RUNS) -- $(FLAGS)

# The control plane simulated for long: random schedules of SEEDS seeds from FIRST on, and every scenario with every crash,
# every pair of crashes and every store fault. SCENARIOS=0 leaves the scenarios out (they take most of an hour). A failing seed
# prints a short script and the flags that repeat it.
SEEDS ?= 20000
FIRST ?= 1000000
SCENARIOS ?= 1
sim:
	go test ./internal/testkit/sim -count=1 -timeout 0 -v -run RandomSchedules -sim.first=$(FIRST) -sim.seeds=$(SEEDS)
	[ $(SCENARIOS) = 0 ] || go test ./internal/testkit/sim -count=1 -timeout 0 -v -run Scenarios -sim.complete | grep -v '^=== RUN'

# Transactions simulated for long: random schedules of SEEDS seeds from FIRST on, and every pair of faults.
sim-transactions:
	go test ./internal/broker/txn -count=1 -timeout 0 -txn.first=$(FIRST) -txn.seeds=$(SEEDS) -txn.pairs=0

# The core with one small fault at a time (internal/testkit/mutants): every one must be found by the tests. MUTANTS selects them by name.
MUTANTS = .
mutants:
	go test ./internal/testkit/mutants -count=1 -timeout 0 -v -run 'EveryMutantOfTheCore/$(MUTANTS)' -mutants.build

# The log on a file system that loses what was not synced: a power cut with DISASTERS seeds at every file operation, each operation failing, each derived file
# missing or damaged. A failing seed prints the flag that repeats it.
DISASTERS = 200
disasters:
	go test ./internal/storage/commitlog -count=1 -timeout 0 -run Disaster -commitlog.seeds=$(DISASTERS)

# The fuzz tests whose package and name match FUZZ, for FUZZTIME each.
FUZZTIME = 1m
FUZZ = .
fuzz:
	bash internal/testkit/fuzz/run.sh $(FUZZTIME) '$(FUZZ)'

# The tests with other software that match RUN. It installs what is missing through apt, pip, npm, Maven and micromamba.
# The tests of each package fill the cores (testcluster.Budget), so the packages run one at a time.
SETUP = env=$$(bash interop/setup.sh) && eval "$$env"
INTEROP = $(SETUP) && go test -tags interop
interop: PACKAGES = ./interop/... ./internal/coord/zkstore
interop:
	$(if $(RUN),,$(error name a test, as in "make interop RUN=Kcat". "make release-check" runs whole suites))
	$(INTEROP) -p 1 -count=1 -timeout 0 -run '$(value RUN)' $(PACKAGES)

# The production profile under load for SOAK, with short timers. Nothing may be lost, refused or keep growing.
SOAK = 30m
soak:
	$(INTEROP) -count=1 -timeout 0 -v -run TestSoak ./interop/production -soak $(SOAK)

# Records the data and the interface of a release, with which CI checks all later ones. RELEASE is its number.
record-release: build
	go test -tags interop -count=1 -run TestRecord ./interop/releases -args -release='$(RELEASE)' -binary='$(abspath $(BINARY))'

# Random requests of every key to Kafka and klamm with the same random rules: both must refuse the same.
authorization: export KLAMM_AUTHORIZATION_REQUESTS = 100000
authorization:
	$(INTEROP) -count=1 -timeout 0 -v -run TestBothKindsAuthorizeTheSame ./interop/zookeeper

# The long form of the attacks of one client on a broker that serves another (docs/reference/limits.md). KLAMM_ATTACK_KEY and KLAMM_ATTACK_CROWD choose one.
attack:
	KLAMM_ATTACK=long go test -tags interop -count=1 -timeout 120m -v -run 'TestNoRequestTakesABrokerDown|TestACrowdDoesNotCostTheOthers|TestSlowSenders|TestLastingStateIsLimited|DoNotTakeABrokerDown' ./interop

# The tests of random faults of real processes that match RUN, COUNT times with ROUNDS faults each. Each run prints its
# seed, and KLAMM_INTEROP_SEED repeats it. On an idle machine, KLAMM_TIMED=1 checks the promised times, too.
ROUNDS = 100
chaos: COUNT = 3
chaos: RUN = TestThreeBrokersSurvive|TestChaosBesideKafka
chaos:
	export KLAMM_INTEROP_ROUNDS=$(ROUNDS) && $(INTEROP) -parallel 1 -count=$(COUNT) -timeout 0 -v -run '$(value RUN)' ./interop

# Measures klamm beside Apache Kafka, and writes the tables of docs/reference/benchmarks.md. It needs root and an idle machine.
bench:
	go run ./bench -page
