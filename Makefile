# Everything a developer or a machine runs; `make help` lists it.
# Each target can be run on its own in a clean clone, with or without a terminal.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# One compiler at a time uses all cores already, and two would fight over .build.
.NOTPARALLEL:

# An import that the manifest does not declare compiles without this flag, and breaks later.
IMPORTS := --explicit-target-dependency-import-check error
# More flags for the builds of `check`, `test` and `sim`. All that share a folder need the same, or everything is built twice.
export BUILD_FLAGS :=
SWIFT_SOURCES := Package.swift Sources Tests Examples
# Tests of values and of simulated disks only compute. All others have servers, files, threads or time limits, and run in lanes.
SIMULATED_DISKS := (Backup|Damage|Fault|Inspection|Model|PowerCut|RandomRead|SegmentRepair|TimeLookUp|TornWrite)Tests
ONLY_COMPUTE := ^((BootstrapTests|RaftCoreTests|LogStateTests|LogGroupTests|SimulationTests)\.|CommitLogTests\.$(SIMULATED_DISKS)/)

.PHONY: help deps deps-run deps-test build release run up down test test-long test-go test-kafka test-kafka-java check fix ci simulator simulations certs protos docs bench bench-stalls bench-logs old dist install \
	uninstall test-dist test-deploy soak chaos test-upgrade fuzz sim test-tsan test-asan clean

# Seeds whose runs of 60 s once found a bug. Those of shorter runs are in SimulationTests.
FAILED_SEEDS := 411165 415994 500063 600058 606374 700983 701356 800046 800092 816318 1100197 1100653 1300660 2000949 2201295 2401802 2601084 \
	2602935 2603639 2303480 2204094 2901186 3000374 3004169 3004724 3034236 3132503 3201030 3530564 5000162
# The same for runs of 20 s.
FAILED_SHORT_SEEDS := 900016 900150 900325 900372 1001852 1003093 1003255 1003263
# The same for the profile space.
FAILED_SPACE_SEEDS := 5100042 5200125 5200196 5200207
# The same for the profile producers.
FAILED_PRODUCER_SEEDS := 7001020 7001021

# Where the simulator is built.
SIM_BUILD := .build/simulations
# FAST=1 is for campaigns: the same runs, much faster. CI keeps the checks for overlapping accesses.
# With -enable-cmo-everything, the compiler emits some functions twice.
# Do not add -assume-single-threaded: the process that starts the runs has several threads.
ifdef FAST
SIM_BUILD := .build/campaigns
SIM_FLAGS := --static-swift-stdlib -Xswiftc -enforce-exclusivity=unchecked \
  -Xswiftc -enable-cmo-everything -Xlinker --allow-multiple-definition -debug-info-format none
endif

PREFIX := /usr/local
DESTDIR :=

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-15s %s\n", $$1, $$2 }' Makefile

deps: deps-test ## install every system package and Python package that is missing

deps-run:
	@scripts/deps.sh run

deps-test:
	@scripts/deps.sh test
	@scripts/python-env.sh

build: deps-run ## build everything but the tests, with debug information
	swift build $(IMPORTS)

release: deps-run ## build both programs, optimised
	scripts/build/release.sh distlogd distlog-client

run: ## the whole way once: three nodes, a real file in, kill -9 of the leader, the same bytes on all
	@started=$$(date +%s); $(MAKE) deps-run release certs; DISTLOG_STARTED=$$started scripts/run.sh

up: deps-run release certs ## start three nodes and leave them running, data in the folder cluster
	@scripts/cluster.sh up

down: ## stop what `make up` started; the data stays
	@scripts/cluster.sh down

test: deps-test certs ## build with the tests and run them all
	swift build --build-tests $(IMPORTS) $(BUILD_FLAGS)
	@scripts/test/examples.sh
	DISTLOG_BIN_DIR="$$(swift build --show-bin-path)" scripts/test/five-minutes.sh
	scripts/test-lanes.sh '$(ONLY_COMPUTE)'

test-long: deps-test release certs ## endurance runs of servers and clients, and further variants of long tests
	scripts/check/closures.sh .build/release/distlogd .build/release/distlog-client
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python -B Tests/Python/run.py --long

test-go: deps-test release ## stock clients in Go and Python write through a follower while leaders are killed: ROUNDS (20)
	@DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" scripts/test/go.sh --rounds $${ROUNDS:-20}

test-kafka: deps-test release ## sarama, rsyslog and quixstreams on the Kafka port; its clients through ROUNDS (30) failovers
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" scripts/test/kafka.sh
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/ProcessTests/kafka/kafka_failover.py --rounds $${ROUNDS:-30}

test-kafka-java: deps-test release ## Kafka's Java client and a Connect worker, from the folder JARS; CHECK runs one of the two
	@scripts/deps.sh java
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/Kafka/java.py '$(JARS)' $(CHECK)

check: deps-test ## format, layers, protos, documents, linters; then builds, and compares with what was released
	@scripts/check/all.sh
	swift build $(IMPORTS) $(BUILD_FLAGS)
	@DISTLOG_BIN_DIR="$$(swift build --show-bin-path)" .tools/venv/bin/python -B Tests/Interfaces/interfaces.py

fix: ## format the Swift sources, and list their imports in Package.swift
	scripts/check/imports.py --fix
	swift format --in-place --recursive $(SWIFT_SOURCES)

# The simulator only computes. It runs in the time that all other steps leave. Its build, in a folder of its own, does not wait
# for that time: it mostly uses one processor, and would end last.
# Its process group (set -m) is stopped if the checks or the build fail. A second SIGTERM, which make forwards, must not interrupt that.
# What has failed stands at the end of the output.
# Nobody debugs this build, or builds it again: it has no debug information, and each module is compiled at once, still without
# optimization. Without -num-threads, such a compiler cannot write the index that SwiftPM needs.
CI_FLAGS := -debug-info-format none $(addprefix -Xswiftc ,-whole-module-optimization -disable-batch-mode -num-threads 2)
ci: ## what must pass before a change is merged
	@scripts/deps.sh test
	@log=$$(mktemp); code=0; set -m; \
	$(MAKE) simulations SIM_BUILD=.build/simulations BUILD_FLAGS='-debug-info-format none --static-swift-stdlib' </dev/null >"$$log" 2>&1 & simulations=$$!; \
	set +m; trap 'kill -- -$$simulations 2>/dev/null || true; rm -f "$$log"' EXIT; trap 'trap "" TERM; exit 143' TERM; \
	$(MAKE) check BUILD_FLAGS='$(CI_FLAGS)'; \
	swift build --build-tests $(IMPORTS) $(CI_FLAGS); \
	$(MAKE) test BUILD_FLAGS='$(CI_FLAGS)' || code=$$?; \
	wait $$simulations || { cat "$$log"; exit 1; }; [ $$code -ne 0 ] || cat "$$log"; exit $$code

IDLE_SIM = chrt --idle 0 $(SIM_BUILD)/release/distlog-sim
simulations: simulator # what the simulator does in CI
	@$(IDLE_SIM) --seed 1 --seeds 500 --seconds 20
	@$(IDLE_SIM) --seed 1 --seeds 20 --seconds 20 --profile history
	@$(IDLE_SIM) --seed 1 --seeds 60 --seconds 20 --profile groups
	@$(IDLE_SIM) --seed 1 --seeds 20 --seconds 20 --profile producers
	@$(IDLE_SIM) --seed 1 --seeds 100 --seconds 20 --mutants
	@echo $(FAILED_SEEDS) | xargs -n 1 -P 2 $(IDLE_SIM) --seed
	@echo $(FAILED_SHORT_SEEDS) | xargs -n 1 -P 2 $(IDLE_SIM) --seconds 20 --seed
	@echo $(FAILED_SPACE_SEEDS) | xargs -n 1 -P 2 $(IDLE_SIM) --profile space --seed
	@echo $(FAILED_PRODUCER_SEEDS) | xargs -n 1 -P 2 $(IDLE_SIM) --profile producers --seed

certs: deps-run ## make development certificates, unless there are good ones
	@scripts/certs.sh

protos: deps-test ## make the C code that the tests judge the codec with
	@scripts/build/protos.sh

docs: deps-run ## make the documentation of the two libraries; any warning is an error
	swift build $(IMPORTS) --target CommitLog
	swift build $(IMPORTS) --target DistlogClient
	@scripts/build/docs.sh

simulator: deps-run
	swift build -c release --scratch-path $(SIM_BUILD) $(IMPORTS) $(BUILD_FLAGS) $(SIM_FLAGS) -Xswiftc -DDISTLOG_MUTANTS --product distlog-sim

sim: simulator ## simulated clusters: SEED SEEDS PROFILE NODES, 60 simulated seconds each or LENGTH; MUTANTS=1 breaks each rule in turn; FAST=1
	@"$$(swift build -c release --scratch-path $(SIM_BUILD) --show-bin-path)/distlog-sim" --seed $${SEED:-1} --seeds $${SEEDS:-100} \
	  $${LENGTH:+--seconds $$LENGTH} $${PROFILE:+--profile $$PROFILE} $${NODES:+--nodes $$NODES} $${MUTANTS:+--mutants}

bench: deps-test release certs ## measure three servers; PEERS=<folder>: other systems, too; AGAINST=<commit, version or folder>: is this build slower?
	scripts/build/release.sh distlog-bench
	@$(if $(AGAINST),scripts/bench/compare.sh '$(AGAINST)',scripts/bench/bench.sh $(if $(PEERS),'$(PEERS)'))

bench-stalls: deps-test release certs ## hold stalls, latencies and CPU costs to their targets; ONLY=<pattern> of scripts; needs an idle machine
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python -B Tests/Python/run.py --bench '$(ONLY)'
	$(if $(ONLY),,DISTLOG_STRICT=1 swift test $(IMPORTS) $(BUILD_FLAGS) --no-parallel --filter 'KeptInputTests|MergeTests')

bench-logs: release certs ## measure three servers with 100,000 named logs
	scripts/build/release.sh distlog-bench
	@scripts/bench/logs.sh

old: deps-run ## build the release programs of an earlier VERSION (scripts/versions.txt, or a commit)
	@scripts/build/old.sh '$(VERSION)'

dist: deps-run ## make an archive, a Debian package and the files of a container image in dist/; they need no Swift
	@scripts/package/dist.sh

install: dist ## install below PREFIX (default /usr/local)
	@archive=$$(ls -t dist/distlog-*.tar.gz | head -n 1); install -d "$(DESTDIR)$(PREFIX)"; \
	tar -xzf "$$archive" --strip-components=1 --no-same-owner -C "$(DESTDIR)$(PREFIX)"; \
	echo "installed in $(DESTDIR)$(PREFIX)"

uninstall: ## remove what `make install` put below PREFIX
	@cd "$(DESTDIR)$(PREFIX)" && rm -f bin/distlogd bin/distlog-client share/man/man8/distlogd.8.gz \
	  share/man/man1/distlog-client.1.gz share/bash-completion/completions/distlogd \
	  share/bash-completion/completions/distlog-client share/zsh/site-functions/_distlogd \
	  share/zsh/site-functions/_distlog-client share/fish/vendor_completions.d/distlogd.fish \
	  share/fish/vendor_completions.d/distlog-client.fish && rm -rf share/doc/distlog

test-dist: ## run that archive and package in a bare Debian 12 root (needs root and debootstrap)
	@scripts/test/dist.sh

test-deploy: deps-test dist ## that, and the Kubernetes manifests, the Helm chart, the alerts and the runbooks with real servers (needs root); OLD=<folder> to upgrade from
	@scripts/deps.sh deploy
	@scripts/test/dist.sh
	promtool test rules Tests/Deployment/rules-test.yaml
	HELM=$$(scripts/test/helm.sh); export HELM; \
	for test in chart.py pods.py "pods.py --helm" alerts.py "runbooks.py $(if $(OLD),--old $(OLD))"; do \
	  DISTLOG_BIN_DIR=$$PWD/dist/image/usr/bin .tools/venv/bin/python Tests/Deployment/$$test; done

soak: deps-test release ## mixed load for MINUTES (60) with a leader killed each minute: nothing lost, nothing leaked, no false alarm
	@scripts/deps.sh deploy
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/Deployment/soak.py --minutes $${MINUTES:-60}

# The newest release before this version.
PREVIOUS = $(shell awk -v own="$$(grep -o '[0-9]*\.[0-9]*\.[0-9]*' Sources/Core/LogAPI/ProjectVersion.swift)" '/^[0-9]/ && $$1 != own { last = $$1 } END { print last }' scripts/versions.txt)

chaos: deps-test release ## real servers under all faults at once, upgrades from the previous release or VERSION included, for MINUTES (120); needs root
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/Deployment/chaos.py --minutes $${MINUTES:-120} \
	  --old "$$(scripts/build/old.sh $(or $(VERSION),$(PREVIOUS)))"

test-upgrade: deps-test release ## upgrade from the previous release, or from VERSION, and go back
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/ProcessTests/recovery/upgrade.py \
	  --old "$$(scripts/build/old.sh $(or $(VERSION),$(PREVIOUS)))"
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/ProcessTests/recovery/upgrade_space.py \
	  --old "$$(scripts/build/old.sh 1.0.0)"
	DISTLOG_BIN_DIR="$$(swift build -c release --show-bin-path)" .tools/venv/bin/python Tests/ProcessTests/kafka/kafka_backup.py \
	  --old "$$(scripts/build/old.sh 1.0.0)"

fuzz: deps-test ## each fuzz target for FUZZ_SECONDS (60); fails on a crash, a hang, or too much memory
	@scripts/test/fuzz.sh $${FUZZ_SECONDS:-60}

test-tsan: deps-test certs ## the concurrent tests and a server under load, with ThreadSanitizer
	@scripts/test/sanitize.sh thread

test-asan: deps-test certs ## the tests of raw memory and a server among rough peers, with AddressSanitizer
	@scripts/test/sanitize.sh address

clean: ## remove what was built; certificates stay
	rm -rf .build .build-* fuzz-out .tools bench/out bench/data dist Examples/.build
