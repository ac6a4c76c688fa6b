# Everything a developer or a machine runs; `make help` lists it.
# Each target can be run on its own in a clean clone, with or without a terminal.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# One compiler at a time uses all cores already, and two would fight over .build.
.NOTPARALLEL:

# More flags for the quick build, CI's and the simulator's. A change of them compiles everything again.
export BUILD_FLAGS :=
SWIFT_SOURCES := Package.swift Sources Tests Examples
QUICK_BUILD := scripts/build/quick.sh
PYTHON := .tools/venv/bin/python
SHIPPED := DISTLOG_BIN_DIR="$(CURDIR)/.build/release"
# AREA, ONLY and TIER select tests.
ALL_TIERS := test,ci,more
# A run without a selection includes the upgrades, and so builds the previous release.
WITH_PREVIOUS = $(if $(AREA)$(ONLY)$(TIER),,DISTLOG_PREVIOUS_DIR="$$(scripts/build/old.sh $(PREVIOUS))")
RUN_TESTS = $(PYTHON) -m harness.runner $(if $(AREA),--area '$(AREA)') $(if $(ONLY),'$(ONLY)')

.PHONY: help deps deps-run deps-test deps-bucket deps-pythons test-bucket build release run up down test test-release test-long test-go test-kafka test-kafka-java check check-build fix ci ci-more simulator release-check certs protos docs bench old dist install \
	uninstall test-dist test-deploy test-kubernetes soak chaos test-upgrade fuzz sim test-tsan test-asan clean

PREFIX := /usr/local
DESTDIR :=

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { \
	  group = $$1 ~ /^(run|test|build|release|up|down)$$/ ? 1 : $$1 ~ /^(test-|sim|soak|chaos|fuzz)/ ? 3 : $$1 ~ /^bench/ ? 4 : $$1 ~ /dist|install|release|old/ ? 5 : 2; \
	  lines[group] = lines[group] sprintf("  %-15s %s\n", $$1, $$2) } \
	  END { split("Start,Develop,More tests,Measure,Ship", titles, ","); for (n = 1; n <= 5; n++) printf "%s:\n%s\n", titles[n], lines[n] }' Makefile
	@echo Areas: $$(sed -nE 's/^    "([a-z]+)":.*/\1/p' Tests/Harness/harness/runner/areas.py)

deps: deps-test ## install every system package and Python package that is missing

deps-run:
	@scripts/deps.sh run

deps-test:
	@scripts/deps.sh test
	@scripts/python-env.sh

deps-bucket:
	@scripts/test/conda-program.sh minio minio-server=2025.01.20.14.49.07 >/dev/null

deps-pythons:
	@scripts/test/python-version.sh 3.10
	@scripts/test/python-version.sh 3.14

build: deps-run ## the quick build of all programs, in .build/debug: not optimized
	@$(QUICK_BUILD) distlogd distlog-client distlog-bench distlog-sim

release: deps-run ## build both programs, optimized
	scripts/build/release.sh distlogd distlog-client

run: ## start three servers, write a file, kill the leader, compare the bytes; RELEASE=1: optimized, with rates
ifeq ($(RELEASE),1)
	@started=$$(date +%s); $(MAKE) deps-run release certs; DISTLOG_STARTED=$$started scripts/run.sh
else
	@started=$$(date +%s); $(MAKE) deps-run certs; \
	echo 'Building distlogd and distlog-client. The first build takes 2 to 5 minutes on two cores.'; \
	$(QUICK_BUILD) distlogd distlog-client; \
	DISTLOG_STARTED=$$started DISTLOG_QUICK=1 DISTLOG_BIN_DIR=.build/debug scripts/run.sh
endif

up: deps-run release certs ## start three servers and leave them running, data in the folder cluster
	@scripts/cluster.sh up

down: ## stop what `make up` started; the data stays
	@scripts/cluster.sh down

test: deps-test certs ## run the quick tests; AREA=kafka or ONLY=<regex> runs all that match; OPTIMIZED=1: with CI's build
	@$(RUN_TESTS) --build $(if $(OPTIMIZED),--optimized) --tier $(or $(TIER),$(if $(AREA)$(ONLY),$(ALL_TIERS),test))

test-release: deps-test release certs ## check the programs that are shipped, and run each script once with them; also with AREA or ONLY
	scripts/build/release.sh distlog-bench scripted-worker
	scripts/check/closures.sh .build/release/distlogd .build/release/distlog-client
	scripts/check/literals.sh .build/release/distlogd .build/release/distlog-client
	@$(WITH_PREVIOUS) $(SHIPPED) $(RUN_TESTS) --tier $(or $(TIER),$(ALL_TIERS)) $(if $(ONLY),,'\.py')

test-long: deps-test release certs ## endurance runs, further variants of scripts, and long lists of seeds; also with AREA or ONLY
	@$(if $(filter-out groups,$(AREA)),,scripts/deps.sh test-long)
	@$(WITH_PREVIOUS) $(SHIPPED) $(RUN_TESTS) --tier long
	@$(if $(AREA)$(ONLY),,$(MAKE) test AREA=simulator TIER=long)

test-bucket: deps-bucket ## install MinIO, and run the bucket's tests in their long form; also with ONLY
	@$(MAKE) test-long AREA=bucket

test-go: deps-test release ## stock clients in Go and Python write through a follower while leaders are killed: ROUNDS (20)
	@$(SHIPPED) scripts/test/go.sh --rounds $${ROUNDS:-20}

test-kafka: deps-test release ## sarama, rsyslog and quixstreams on the Kafka port, and kafka-go from KAFKA_GO=<GOPATH>; its clients and transactions through ROUNDS (30) failovers
	$(SHIPPED) scripts/test/kafka.sh
	$(SHIPPED) $(PYTHON) Tests/Process/kafka/kafka_failover.py --rounds $${ROUNDS:-30}
	$(SHIPPED) $(PYTHON) Tests/Process/kafka/kafka_bank.py --rounds $${ROUNDS:-30}

test-kafka-java: deps-test release ## Kafka's Java client, Connect, tools, Streams and MirrorMaker, from the release in KAFKA; JARS: only the first two; CHECK: one check
	@scripts/deps.sh java
	$(SHIPPED) $(PYTHON) Tests/Long/Kafka/java.py '$(or $(JARS),$(KAFKA)/libs)' $(CHECK)
	$(if $(KAFKA),$(SHIPPED) $(PYTHON) Tests/Long/Kafka/tools.py '$(KAFKA)' $(CHECK))
	$(if $(KAFKA),$(SHIPPED) $(PYTHON) Tests/Long/Kafka/streams_application.py '$(KAFKA)' $(CHECK))
	$(if $(KAFKA),$(SHIPPED) $(PYTHON) Tests/Long/Kafka/moving.py '$(KAFKA)' $(CHECK))

check: deps-test ## format, layers, protos, documents, linters; then builds, and compares with what was released
	@scripts/check/all.sh
	@$(MAKE) check-build

check-build: deps-test
	@$(QUICK_BUILD) distlogd distlog-client
	@scripts/check/no-mutants.sh .build/debug/distlogd
	@python3 -B scripts/check/thunks.py .build/debug/distlogd .build/debug/distlog-client
	@DISTLOG_BIN_DIR="$(CURDIR)/.build/debug" $(PYTHON) -B Tests/Interfaces/interfaces.py

fix: deps-test ## format the Swift sources, list their imports in Package.swift, and generate docs/reference
	scripts/check/imports.py --fix
	swift format --in-place --recursive $(SWIFT_SOURCES)
	$(PYTHON) scripts/build/reference.py

ci: ## what must pass before a change is merged: the checks, and the tests of CI with optimized programs
	@scripts/test/ci.sh

ci-more: ## what CI has no time for: the quick build's tests, the shipped programs, upgrades, and further scripts and seeds
	@scripts/test/ci.sh more $(PREVIOUS)

release-check: ## the release list of CONTRIBUTING.md; resumes after the last step that passed, unless FRESH=1; needs root
	@[ $$(id -u) = 0 ] || { echo 'release-check: some steps need root' >&2; exit 77; }
	@PREVIOUS=$(PREVIOUS) scripts/test/release-check.sh

certs: deps-run ## make development certificates, unless there are good ones
	@scripts/certs.sh

protos: deps-test ## generate the descriptors of Protos for the server, the Python client and the tests
	@scripts/build/protos.sh

docs: deps-run ## make the documentation of the two libraries; any warning is an error
	@$(QUICK_BUILD) CommitLog DistlogClient
	@scripts/build/docs.sh

# FAST=1 is for campaigns: the same runs, much faster. CI keeps the checks for overlapping accesses.
# With -enable-cmo-everything, the compiler emits some functions twice.
# Do not add -assume-single-threaded: the process that starts the runs has several threads.
SIMULATOR := .build/$(if $(FAST),campaigns,ci)/release/distlog-sim
simulator: deps-run
ifdef FAST
	swift build -c release --scratch-path .build/campaigns --product distlog-sim $(BUILD_FLAGS) -Xswiftc -DDISTLOG_MUTANTS \
	  --static-swift-stdlib -Xswiftc -enforce-exclusivity=unchecked \
	  -Xswiftc -enable-cmo-everything -Xlinker --allow-multiple-definition -debug-info-format none
	scripts/check/literals.sh $(SIMULATOR)
else
	@scripts/build/ci.sh distlog-sim
endif

sim: simulator ## simulated clusters: SEED SEEDS PROFILE NODES, 60 simulated seconds each or LENGTH; MUTANTS=1 breaks each rule in turn; FAST=1
	@$(SIMULATOR) --seed $${SEED:-1} --seeds $${SEEDS:-$(if $(MUTANTS),150,100)} \
	  $${LENGTH:+--seconds $$LENGTH} $${PROFILE:+--profile $$PROFILE} $${NODES:+--nodes $$NODES} $${MUTANTS:+--mutants}

BENCH = @$(PYTHON) -B Benchmarks/bench.py --against '$(AGAINST)' --old '$(OLD)' --kafka '$(KAFKA)' \
  --peers '$(PEERS:scripts/peers%=Benchmarks/peers%)'
bench: deps-test certs ## measure three servers in three minutes; ONLY=list shows the other benchmarks, ONLY=all runs them; AGAINST=<commit, version or folder>: is this build slower?
	$(BENCH) --only '$(ONLY)' -- $(OPTIONS)

old: deps-run ## build the release programs of an earlier VERSION (scripts/versions.txt, or a commit)
	@scripts/build/old.sh '$(VERSION)'

dist: deps-run ## make an archive, a Debian package and the files of a container image in dist/; they need no Swift
	@scripts/deps.sh dist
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

test-dist: ## run the archive and the package of `make dist` in a bare Debian 12 root (needs root and debootstrap)
	@scripts/test/dist.sh

test-deploy: deps-bucket deps-test dist ## test-dist, plus what the Helm chart renders, the alerts and the runbooks with real servers (needs root); OLD=<folder> to upgrade from
	@scripts/deps.sh deploy
	@scripts/test/dist.sh
	promtool test rules Tests/Long/Deployment/rules-test.yaml
	HELM=$$(scripts/test/conda-program.sh helm kubernetes-helm); export HELM; \
	for test in chart.py alerts.py "runbooks.py $(if $(OLD),--old $(OLD))"; do \
	  DISTLOG_BIN_DIR=$$PWD/dist/image/usr/bin $(PYTHON) Tests/Long/Deployment/$$test; done

test-kubernetes: deps-bucket deps-test dist ## the manual's commands, rollouts and an upgrade of the chart on a real Kubernetes (needs root and cgroup v1); CHECK: only these
	$(PYTHON) Tests/Long/Deployment/on_kubernetes.py --programs dist/image/usr/bin --previous $(PREVIOUS) \
	  --old "$(or $(OLD),$$(scripts/build/old.sh $(PREVIOUS)))" $(CHECK)

soak: deps-test release ## mixed load for MINUTES (60) with a leader killed each minute: nothing lost, nothing leaked, no false alarm
	@scripts/deps.sh deploy
	$(SHIPPED) $(PYTHON) Tests/Long/Deployment/soak.py --minutes $${MINUTES:-60}

# The newest release before this version.
PREVIOUS = $(shell awk -v own="$$(grep -o '[0-9]*\.[0-9]*\.[0-9]*' Sources/Core/LogAPI/ProjectVersion.swift)" '/^[0-9]/ && $$1 != own { last = $$1 } END { print last }' scripts/versions.txt)

chaos: deps-bucket deps-test release ## real servers under all faults at once, upgrades from the previous release or VERSION included, for MINUTES (120); LOCAL_BYTES=all: without eviction; needs root
	$(SHIPPED) $(PYTHON) Tests/Long/Deployment/chaos.py --minutes $${MINUTES:-120} $(if $(LOCAL_BYTES),--local-bytes $(LOCAL_BYTES)) \
	  --old "$$(scripts/build/old.sh $(or $(VERSION),$(PREVIOUS)))"

# A script with a fixed version needs the last one before the feature that it tests.
test-upgrade: deps-test release ## beyond ci-more: a rolling upgrade with its time limits; one from 1.5 by mistake; one from 1.0 or VERSION with a full stop
	DISTLOG_STRICT=1 $(SHIPPED) $(PYTHON) Tests/Process/recovery/upgrade_rolling.py \
	  --old "$$(scripts/build/old.sh $(PREVIOUS))"
	$(SHIPPED) $(PYTHON) Tests/Process/recovery/upgrade_skipping.py \
	  --old "$$(scripts/build/old.sh 1.5.0)"
	$(SHIPPED) $(PYTHON) Tests/Process/recovery/upgrade.py \
	  --old "$$(scripts/build/old.sh $(or $(VERSION),1.0.0))"
	$(SHIPPED) $(PYTHON) Tests/Process/recovery/upgrade_space.py \
	  --old "$$(scripts/build/old.sh 1.0.0)"
	$(SHIPPED) $(PYTHON) Tests/Process/kafka/kafka_backup.py \
	  --old "$$(scripts/build/old.sh 1.0.0)"

fuzz: deps-test ## each fuzz target for FUZZ_SECONDS (60); fails on a crash, a hang, or too much memory
	@scripts/test/fuzz.sh $${FUZZ_SECONDS:-60}

test-tsan: deps-bucket deps-test certs ## the concurrent tests and a server under load, with ThreadSanitizer; also with ONLY
	@scripts/test/sanitize.sh thread '$(ONLY)'

test-asan: deps-bucket deps-test certs ## the tests of raw memory and a server among rough peers, with AddressSanitizer; also with ONLY
	@scripts/test/sanitize.sh address '$(ONLY)'

clean: ## remove what was built; certificates stay
	rm -rf .build .build-* fuzz-out .tools bench/out bench/data dist Examples/.build Tests/Support/CLogProto
