# `make` lists the targets.

# Tools are pinned in the go.mod files under tools. Go builds and caches them. The tests leave vet to make check.
TOOL := go tool -modfile=tools/go.mod
GOTESTSUM := $(TOOL) gotestsum --format pkgname
# Git rejects a clone that belongs to another user.
TRUST_CLONE := GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory GIT_CONFIG_VALUE_0='*'
LINT := $$(go tool -modfile=tools/lint/go.mod -n golangci-lint)
NEW_CODE_LINTERS := errcheck,errorlint,ineffassign,misspell,unconvert
TEST_FLAGS := -count=1 -timeout 25m -vet=off
TEST := $(GOTESTSUM) -- $(TEST_FLAGS)

# The supported platforms. docs/operating/install.md lists the same platforms.
PLATFORMS := linux/amd64 linux/arm64 linux/386 darwin/arm64 windows/amd64

# The race detector runs all tests of these packages. It makes SQLite tens of times slower, so the others get a selection.
# internal/rules has no goroutines, and storetest tests its deliberately broken stores in a separate process.
NO_RACE := /cmd/pawl$$|/(approvals|sqlitestore|pgstore|mongostore|examples|test|testkit|rules|storetest)(/|$$)
RACE = $(shell go list ./... | grep -vE '$(NO_RACE)')
HAS_RACE = $(filter 1,$(shell go env CGO_ENABLED) $(PAWL_REQUIRE_ALL))
RACE_QUEUES := Group|Batch|Queue_|OneCommit|LockedRow|CallerLeaves|CanceledCaller|BusyProcess|RequestsDontWait|HandlesComeAndGo
RACE_PROXY := HeldCall|Simultaneous|ToolAsksTheUser|CanceledCall|TestListen|TestURL|SessionExpires|ServerDies|KeepsUsersApart
RACE_TOO_SLOW := TestReleasedServer|TestEveryEntryPoint|TestDeskMutants

# Where downloaded test databases and tools are kept.
export PAWL_CACHE ?= $(CURDIR)/.cache
export PATH := $(PATH):$(PAWL_CACHE)/bin:/usr/sbin

# A clone may belong to another user, and then Go can't read its version from git.
export GOFLAGS += -buildvcs=false

.PHONY: help test test-all test-rest setup check platforms newest-go newest packages snapshot release tidy demo examples hosts conformance race race-selection vulnerabilities remaining full simulation simulate generated long routers libraries short torture torture-sql torture-mongodb bench pages site fuzz format clean $(PLATFORMS)

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# make test records its results here, so that make test-rest can skip the tests that have passed. See test/tiers.
RESULTS = $(PAWL_CACHE)/test/results.json
TIERS = $(PAWL_CACHE)/test/tiers

# These packages mostly wait for processes and leases, so they start first.
SLOWEST_FIRST_TIER := ./cmd/pawl ./test/mcp ./test/sweep ./sqlitestore

test: ## test every package on the memory and SQLite stores; needs only Go and make
	@echo "Running the tests. The first run also compiles them, which takes a minute or two more."
	@go build -o "$(TIERS)" ./test/tiers
	@rm -f "$(RESULTS)"
	@PAWL_TIER=1 $(GOTESTSUM) --format-hide-empty-pkg --hide-summary skipped --jsonfile "$(RESULTS)" -- \
		$(TEST_FLAGS) -p 4 -parallel 4 $(SLOWEST_FIRST_TIER) ./...; \
		status=$$?; go test -C $(ARCHTEST) $(TEST_FLAGS) . || exit; \
		"$(TIERS)" summary "$(RESULTS)" && exit $$status

short: test

test-all: test ## everything that must pass before a change lands; downloads databases and other tools
	@$(MAKE) --no-print-directory test-rest

test-rest: setup check platforms newest-go demo race race-selection remaining simulation generated routers libraries ## after make test, the rest of make test-all

setup: ## install any missing servers and tools that the tests need
	test/setup

# Tools and some test suites are separate modules, so that users don't inherit their requirements.
ARCHTEST := internal/testkit/archtest
MODULES := $(dir $(wildcard go.mod */go.mod test/*/go.mod tools/*/go.mod $(ARCHTEST)/go.mod))

tidy: ## run go mod tidy in every module
	for module in $(MODULES); do go mod tidy -C $$module || exit 1; done

check: ## format, go.mod, vet, golangci-lint, the rules of internal/testkit/archtest, the workflows, and the OpenAPI document
	$(TOOL) gofumpt -d .
	for module in $(MODULES); do go mod tidy -C $$module -diff || exit 1; done
	go vet -C bench . ./testdata/rates ./testdata/shop
	lint=$(LINT) && for module in . $(ARCHTEST); do (cd $$module && go vet ./... && "$$lint" run && \
		$(TRUST_CLONE) "$$lint" run --enable-only $(NEW_CODE_LINTERS) --new-from-rev 3f24a89c) || exit 1; done
	go test -C $(ARCHTEST) -count=1 .
	$(TOOL) actionlint .github/workflows/*.yml
	go tool -modfile=tools/api/go.mod oasdiff validate --fail-on INFO --allow-external-refs=false service/openapi.yaml

platforms: $(PLATFORMS) ## compile and vet the code and its tests for each supported platform
$(PLATFORMS):
	GOOS=$(@D) GOARCH=$(@F) go vet ./...

FORMAT_PACKAGES = $(dir $(wildcard $(addsuffix /format_test.go,. ./* ./internal/* ./cmd/pawl ./cmd/pawl/internal/*)))

newest-go: ## build with the newest release of Go, and check that it stores, hashes, and signs the same bytes
	toolchain=$$(go list -m -f 'go{{.Version}}' go@latest) && export GOTOOLCHAIN=$$toolchain && go version && \
		go build ./... && go test $(TEST_FLAGS) ./internal/canonical && \
		PAWL_TIER=1 go test $(TEST_FLAGS) -run '^TestFormat' $(FORMAT_PACKAGES)

newest: setup ## the stores and the client packages on the newest databases and languages that conda-forge has
	test/setup newest
	sdk/setup newest
	PAWL_NEWEST=1 $(TEST) ./pgstore ./mongostore
	PAWL_NEWEST=1 $(TEST) -run TestClientsRunActionsAtMostOnce ./test/sdk

packages: ## build the wheels and npm tarballs of the clients and the command in dist; for other platforms, add FOR=linux/arm64 or FOR=all
	$(TRUST_CLONE) GOFLAGS=-buildvcs=auto go run ./sdk/pack -tag '$(TAG)' $(patsubst all,$(PLATFORMS) darwin/amd64,$(FOR))

VERSION = $(shell sed -n 's/^const Number = "\(.*\)"/\1/p' internal/version/version.go)
RELEASE = $(TRUST_CLONE) CGO_ENABLED=0 VERSION=$(VERSION) go run github.com/goreleaser/goreleaser/v2@v2.17.0 release --clean

snapshot: ## build the release artifacts in bin and dist, and publish nothing
	$(RELEASE) --snapshot

release: ## build the current tag, and upload it as a draft release; the release workflow runs this
	$(RELEASE)

vulnerabilities: ## look for known vulnerabilities in the code that Pawl calls; needs the network
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...

demo: ## show a double credit, and how Pawl prevents it
	go run ./cmd/pawl demo

.PHONY: recording
recording: ## record the README's animation from the real program; needs Python and termtosvg
	go build -o bin/pawl ./cmd/pawl
	python3 tools/recording/record.py bin/pawl docs/recording.svg

examples: ## install the agent frameworks, and run their examples with scripted models; needs micromamba
	examples/agents/setup
	go test -count=1 -v ./examples/agents

conformance: export PAWL_MCP_PACKAGES = $(PAWL_CACHE)/mcp
conformance: ## pawl mcp with MCP's conformance suite, the filesystem server, and an OAuth bridge; needs Node.js 22 and npm; CI doesn't run it
	mkdir -p '$(PAWL_MCP_PACKAGES)'
	cp test/mcp/npm/package*.json '$(PAWL_MCP_PACKAGES)'
	cd '$(PAWL_MCP_PACKAGES)' && npm ci --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier
	go test -count=1 -v -timeout 20m -run 'TestConformance|TestReal' ./test/mcp

hosts: ## install four MCP hosts, and run pawl mcp in each with a scripted model; also simulate a workday of 225 calls; needs micromamba
	examples/agents/setup
	test/hosts/setup servers database programs
	PAWL_HOSTS=1 PAWL_REQUIRE_ALL=1 go test -count=1 -v -timeout 30m -parallel 18 ./test/hosts

race: ## the tests of packages whose goroutines share memory, with the race detector
ifeq ($(HAS_RACE),)
	@echo "SKIP: the race detector needs cgo; install gcc"
else
	$(TEST) -p 3 -race $(RACE)
endif

race-selection: ## some tests of the stores' queues, approvals, internal/core, the simulation, and the MCP proxy, with the race detector
ifeq ($(HAS_RACE),)
	@echo "SKIP: the race detector needs cgo; install gcc"
else
	$(TEST) -race -run '$(RACE_QUEUES)' ./sqlitestore ./pgstore ./mongostore
	$(TEST) -race -parallel 6 -skip '$(RACE_TOO_SLOW)' ./approvals ./internal/core ./test/simulation
	$(TEST) -race -run '$(RACE_PROXY)' ./test/mcp
endif

# Many tests wait for leases and servers, so four packages at a time keep two cores busy. The slowest come first.
SLOWEST := ./test/released ./cmd/pawl ./mongostore ./console ./pgstore ./approvals ./test/packages ./examples/agents \
	./test/torture ./test/stores ./test/mcp ./test/sdk ./test/sweep ./test/history ./test/install

remaining: ## the tests that make test didn't run, in the packages that make race leaves out
	go build -o "$(TIERS)" ./test/tiers
	$(TEST) -p 4 -exec "'$(TIERS)' exec '$(RESULTS)'" \
		$(SLOWEST) $(if $(HAS_RACE),$(shell go list ./... | grep -E '$(NO_RACE)'),./...)

full: ## the tests of all packages, without the race detector
	$(TEST) -p 4 $(SLOWEST) ./...
	go test -C $(ARCHTEST) $(TEST_FLAGS) .

# An overlay seeds Go's runtime, so that a seed reproduces its history. See test/simulation/runtime_patches.go.
OVERLAYS = $(PAWL_CACHE)/simulation
SIMULATE = test/pinned-go test ./test/simulation -count=1 -vet=off -v -overlay

simulation: ## the simulation with fixed seeds, and with the injected bugs that it must detect
	test/pinned-go run ./test/simulation/overlay '$(OVERLAYS)/seeded'
	$(SIMULATE) '$(OVERLAYS)/seeded/overlay.json' -run TestSeed
	$(MAKE) --no-print-directory -j 2 simulation-seeds simulation-bugs

# Each of these uses one core.
.PHONY: simulation-seeds simulation-bugs
simulation-seeds:
	$(SIMULATE) '$(OVERLAYS)/seeded/overlay.json' -run TestHistories -seeds 2000
simulation-bugs:
	test/pinned-go run ./test/simulation/overlay -bugs '$(OVERLAYS)/bugs'
	$(SIMULATE) '$(OVERLAYS)/bugs/overlay.json' -run TestPlanted -planted -timeout 25m

simulate: ## the simulation with fresh seeds for TIME (default 1m), and its coverage; SEED=N replays one history
	test/pinned-go run ./test/simulation/overlay '$(OVERLAYS)/seeded'
	$(SIMULATE) '$(OVERLAYS)/seeded/overlay.json' -run TestHistories -timeout 0 \
		-coverpkg ./internal/rules,./internal/core,./internal/desk,./internal/worker -coverprofile '$(OVERLAYS)/coverage' \
		$(if $(SEED),-seed $(SEED) -seeds $(or $(SEEDS),1),-seed 0 -for $(or $(TIME),1m))
	@awk -f test/simulation/coverage.awk '$(OVERLAYS)/coverage' | sort

generated: ## generated requests to the HTTP API, from 120 random seeds
	go test -count=3 -vet=off ./service -run FuzzGenerated

# The sweep runs alone, because its many processes can make another test's database time out.
long: setup newest ## the full versions of the checks that make test-all runs only as a sample
	for platform in $(PLATFORMS); do GOOS=$${platform%/*} GOARCH=$${platform#*/} go build ./... || exit 1; done
	go test ./service -run '^$$' -fuzz Generated -fuzztime 30s
	go test ./internal/toolcall -timeout 30m -run TestHistories -seeds 1000
	PAWL_LONG=1 $(TEST) -timeout 30m ./test/released ./console ./mongostore ./pgstore ./test/sdk ./test/wine
	PAWL_LONG=1 $(TEST) -timeout 60m ./test/history ./cmd/pawl/internal/providerfile
	PAWL_LONG=1 $(TEST) -timeout 60m ./test/sweep

routers: ## the HTTP middleware under chi, gin, and echo, and along with other implementations
	go test -C test/routers -count=1 -vet=all -tags nomsgpack .

libraries: ## ExecuteTx with database/sql, GORM, sqlx, bun, and sqlc
	lint=$(LINT) && cd test/libraries && $$lint run
	go test -C test/libraries -count=1 -vet=all .

torture-sql torture-mongodb: export PAWL_TORTURE ?= 3m
torture: torture-sql torture-mongodb ## inject faults into instances and databases; each part takes PAWL_TORTURE (default 3m), with PAWL_SEED; needs root

torture-sql: setup ## only SQLite, PostgreSQL, and its cluster
	go test -count=1 -v -timeout 0 -run Torture -skip Torture/MongoDB ./test/torture

torture-mongodb: setup ## only MongoDB's sharded cluster, and the store conformance suite on shards
	PAWL_LONG=1 go test -count=1 -timeout 0 -parallel 6 -run Torture ./mongostore
	go test -count=1 -v -timeout 0 -run Torture/MongoDB ./test/torture

bench: setup ## compare Pawl with alternative approaches, and write docs/internals/measurements.md; with BENCH=Growth, measure large stores
	cd bench && go test -timeout 0 -run '^$$' -bench '$(or $(BENCH),Comparison|Distance|Pooler|AskAnswerRun|Waiters|Released)' -benchtime 1x .

fuzz: ## each fuzz target for FUZZTIME (default 1m)
	targets=$$(git grep -oE '^func Fuzz[A-Za-z0-9_]+' '*_test.go') && \
		echo "$$targets" | sed -E 's,^(.*/)?[^/]*:func ,./\1 ,' | while read -r dir name; do \
		go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $${FUZZTIME:-1m} $$dir || exit 1; done

format: ## format the code
	$(TOOL) gofumpt -w .

pages: ## regenerate the documentation's tables from the code and from the last make bench
	PAWL_RENEW=1 go test -p 1 -count=1 -run '^TestPageOf' ./test/reference ./cmd/pawl/internal/config ./cmd/pawl

site: ## build the manual as a searchable site in dist/site, and fail on a broken link; needs micromamba
	tools/site/build

clean: ## remove downloaded test databases and tools
	rm -rf .cache
