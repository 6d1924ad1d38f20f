# Two commands: `make run` and `make test`. Both do all their own set-up.
# And `make cluster`: three brokers with Redis and Sentinels on this machine.
.PHONY: run cluster test test-all test-rest drills test-hardware test-kubernetes test-cross web api lint check release-check tune perf bench package agent-small install-c soak soak-week check-run setup-run setup-cluster setup-test setup-kubernetes setup-lint setup-bench setup-perf setup-package clean

# One unit for each crate takes the least CPU time, but leaves further cores idle while the broker compiles.
CODEGEN_UNITS = $(shell [ "$$(nproc)" -le 2 ] && echo 1 || echo 16)
run cluster: export CARGO_PROFILE_QUICK_CODEGEN_UNITS ?= $(CODEGEN_UNITS)

# A suite compiles everything once. `scripts/test` keeps the settings that make a rebuild quick.
test test-all test-rest: export CARGO_INCREMENTAL ?= 0
test test-all test-rest: export CARGO_PROFILE_DEV_CODEGEN_UNITS ?= $(CODEGEN_UNITS)

run: ARGS ?= --logs '/var/log/**/*.log' --journal
run: setup-run web
	cargo build --profile quick --package strobe
	exec $${CARGO_TARGET_DIR:-target}/quick/strobe up $(ARGS)

# Until Ctrl-C. ARGS=--chaos kills a broker now and then; scripts/cluster lists the rest.
# Naming the packages, and not their programs, selects the same features as `make run`.
cluster: setup-cluster web
	cargo build --profile quick --package strobe --package strobe-agent --package strobe-broker --package strobe-viz
	exec scripts/cluster $(ARGS)

# A whole check that passes is recorded: see scripts/passes.
RECORDED = $(if $(ARGS),,scripts/passes run $@)

# The main paths. It needs no root, and installs nothing. ARGS selects tests: see `scripts/test --help`.
test: check-run web
	scripts/fetch-test-tools
	$(RECORDED) scripts/test --suite main $(ARGS)

# Every test, against about 50 other programs. It needs root and Debian, and fails if it has to skip anything.
test-all: setup-test web
	$(RECORDED) scripts/test --suite all $(ARGS)

# What `make test-all` adds to `make test`.
test-rest: setup-test web
	$(RECORDED) scripts/test --suite rest $(ARGS)

# Real failures, and what a receiver is sent for each. It needs root. ARGS selects drills: see tests/e2e/drills/run.
drills: setup-test web
	tests/e2e/drills/run $(ARGS)

# The same for failing drives, arrays and sensors, on a real kernel under QEMU. It needs root. ARGS selects drills.
test-hardware: web
	scripts/setup hardware
	tests/e2e/hardware/run $(ARGS)

# Discovery and the Helm chart on a real node. It needs root. ARGS selects files of tests/e2e/kubernetes.
test-kubernetes: setup-kubernetes web
	scripts/test-build
	scripts/test-kubernetes $(ARGS)

# Other processors, under emulation. ARCHS selects them, and ARGS the parts: see scripts/test-cross.
test-cross: web
	scripts/setup test-cross
	scripts/test-cross $(ARGS)

lint: setup-lint web
	$(RECORDED) scripts/lint

check: lint
	scripts/test --test repository

# A build of the whole workspace would give the programs the features that only tests need. One of those makes compiling
# a regular expression over twice as slow.
WITHOUT_TEST_FEATURES = --workspace --exclude strobe-test-features

# Puts the agent that is shipped among the other release builds.
SHIPPED_AGENT = scripts/agent-build && cd "$${CARGO_TARGET_DIR:-target}" && install agent/strobe-agent release/

# Before a release: all tests with every seed, the drills, an upgrade, the builds that users make, and the agents' sizes.
# It resumes after the steps that have passed. ARGS selects steps: see `scripts/release-check --help`.
release-check: setup-test web
	scripts/release-check $(ARGS)

# One optimized program for profiling, in target/tune.
PROGRAM = strobe
tune: setup-run web
	[ $(PROGRAM) != strobe-kernel ] || scripts/setup kernel
	cargo build --profile tune $(WITHOUT_TEST_FEATURES) --bin $(PROGRAM)


# The dashboard: bundled from the npm registry into viz/web/dist, embedded by viz/build.rs.
web: viz/web/dist/index.html

viz/web/dist/index.html: docs/runbooks.md $(shell find viz/web -path viz/web/node_modules -prune -o -path viz/web/dist -prune -o -type f -print)
	cd viz/web && npm ci --no-audit --no-fund && npm run build

# After a change to a route: rewrites docs/reference/api.md, docs/openapi.json and the web app's types.
api: web
	STROBE_BLESS=1 scripts/test broker/ api::route_tests
	npm --prefix viz/web run generate

bench: setup-bench
	cargo bench --package strobe-bench

perf: setup-perf web
	cargo build --release $(WITHOUT_TEST_FEATURES)
	$(SHIPPED_AGENT)
	scripts/perf

# The long searches (simulation, fuzzing, a cluster under faults), until it is ended or one finds something. ARGS=sim: one alone.
soak: setup-perf web
	cargo build --release $(WITHOUT_TEST_FEATURES)
	exec scripts/soak $(ARGS)

# Seven days of a fleet in half an hour. It fails if the broker drifts or loses a row, and needs root.
soak-week: setup-perf web
	cargo build --release $(WITHOUT_TEST_FEATURES)
	scripts/perf week

# Debian and RPM packages, in target/package. It fails if a static agent is over its size limit.
package: setup-package web agent-small
	cargo build --release $(addprefix --package=,strobe strobe-broker strobe-viz hugepage-config strobe-hardware)
	$(SHIPPED_AGENT)
	cargo build --release --package strobe-log-c
	case $$(uname -m) in x86_64 | aarch64) cargo build --release --package strobe-kernel ;; esac
	scripts/package

# Tarballs and packages of the static programs, in target/dist. ARCHS and SERVER_ARCHS select processors: see `scripts/dist --help`.
.PHONY: dist images test-dist setup-dist setup-images
dist: setup-dist web
	scripts/dist

# The agent's and the server's container image, from the static programs. See `scripts/images --help`.
images: setup-images web
	scripts/images

# Checks the files of `make dist`, and builds and runs the images from its programs. It needs root.
test-dist:
	scripts/setup test-dist
	tests/e2e/dist-test
	tests/e2e/images-test

# Static agents in target/static: the default one and one for small machines.
agent-small:
	scripts/agent-small

# The client library for C and C++, with its header and strobe-log.pc. It takes PREFIX, LIBDIR and DESTDIR.
install-c:
	scripts/install-c $(ARGS)

setup-perf:
	scripts/setup perf

check-run:
	scripts/setup --check run

setup-run:
	scripts/setup run

setup-cluster:
	scripts/setup cluster

setup-test:
	scripts/setup test

setup-kubernetes:
	scripts/setup kubernetes

setup-lint:
	scripts/setup lint

setup-bench:
	scripts/setup bench

setup-package:
	scripts/setup package

setup-dist:
	scripts/setup cross
	scripts/setup dist

setup-images:
	[ -z "$(ARCH)" ] || scripts/setup cross
	scripts/setup images

clean:
	cargo clean
	rm -rf viz/web/dist viz/web/node_modules
