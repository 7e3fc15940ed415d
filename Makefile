# Shortcuts for Vedette's commands. Run `make` without arguments to list the targets.
#
# Most targets run one `vedette` command. If it fails, make exits with 2 and shows the command's exit code in its error
# line. Scripts that need the exact code should call `node dist/vedette.js COMMAND` or `npx vedette COMMAND`.

.DEFAULT_GOAL := help

# Accept these variables only from the command line (`make logs NODE=redis-master`), not from the environment. For
# example, npm exports its own NODE.
$(foreach name,FILE ARGS NODE YES RUNTIME SCENARIO,$(if $(filter command,$(firstword $(origin $(name)))),,$(eval $(name) :=)))

export VEDETTE_VIA := make

# $(call quote,TEXT): quotes TEXT as one shell argument.
quote = '$(subst ','\'',$(1))'
flags = $(if $(FILE),-f $(call quote,$(FILE))) $(if $(RUNTIME),--runtime $(call quote,$(RUNTIME))) $(if $(YES),--yes)
node = $(if $(NODE),$(call quote,$(NODE)))
# $(call vedette,COMMAND): runs COMMAND, followed by the options from FILE, RUNTIME, YES and ARGS.
vedette = node dist/vedette.js $(strip $(1) $(flags) $(ARGS))
# $(call screen,COMMAND): runs a status command, for which exit code 1 means that the cluster is unhealthy. On a
# terminal, ignores that code so that make adds no error line. Scripts still get the failure.
screen = $(vedette) || { code=$$?; [ $$code -eq 1 ] && [ -t 1 ] || exit $$code; }
needs_node = @if [ -z $(call quote,$(NODE)) ]; then echo 'Which node? make $@ NODE=redis-slave-1' >&2; exit 2; fi

.PHONY: help
help:
	@awk -f scripts/help.awk Makefile

# These targets install missing dependencies and build Vedette. If everything is up to date, they print nothing and take
# a few milliseconds.
.PHONY: ready ready-build ready-lint ready-test ready-monitoring
ready:
	@scripts/bootstrap.sh $(if $(filter docker,$(RUNTIME)),docker,runtime)
ready-build:
	@scripts/bootstrap.sh build
ready-lint:
	@scripts/bootstrap.sh lint
ready-test:
	@TEST_ALL=$(ALL) scripts/bootstrap.sh test

# Only the local runtime needs the monitoring binaries. With Docker, they are in the images.
ready-monitoring:
	@$(if $(filter docker,$(RUNTIME)),true,scripts/bootstrap.sh monitoring)

.PHONY: up down restart upgrade start stop pause resume reinit sentinel-reset adopt clean
up: | ready ready-monitoring ## Lifecycle: Start the cluster, or bring it to what vedette.yaml says
	@$(call vedette,up)
down: | ready ## Lifecycle: Stop all services, keep the data
	@$(call vedette,down)
restart: | ready ## Lifecycle: Restart one service after the other (ALL_AT_ONCE=1: stop all first), or one (NODE=redis-slave-1)
	@$(call vedette,restart $(if $(ALL_AT_ONCE),--all-at-once) $(node))
start: | ready ## Lifecycle: Start one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,start $(node))
stop: | ready ## Lifecycle: Stop one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,stop $(node))
pause: | ready ## Lifecycle: Hold failover and the supervisor for a while (ARGS="--for 30m")
	@$(call vedette,pause)
resume: | ready ## Lifecycle: End a pause
	@$(call vedette,resume)
reinit: | ready ## Lifecycle: Rebuild a replica from the master's data (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,reinit $(node))
upgrade: | ready ## Lifecycle: Have the nodes run the Redis that is installed by now, while clients go on
	@$(call vedette,upgrade)
sentinel-reset: | ready ## Lifecycle: Have the Sentinels forget what is no longer there
	@$(call vedette,sentinel reset)
adopt: | ready ## Lifecycle: Take the place of a Redis that you have (ARGS="10.0.0.5:6379", ARGS=--rollback, ARGS=--commit)
	@$(call vedette,adopt)
clean: | ready ## Lifecycle: Stop and remove all data; shows what it deletes and asks (DANGEROUS)
	@$(call vedette,clean)

.PHONY: switchover
switchover: | ready ## Lifecycle: Move the master without losing a write (ARGS="--to redis-slave-1")
	@$(call vedette,switchover)

.PHONY: status console health doctor sentinel-status addresses info ps metrics alerts logs history slowlog support-bundle
status: | ready ## Status: One screen: nodes, roles, lag, Sentinels, findings (ARGS=--watch, ARGS=--json)
	@$(call screen,status)
console: | ready ## Status: The same as a page for the browser, live (ARGS="--port 6500")
	@$(call vedette,console)
health: | ready ## Status: One line per check; fails when the cluster is not well
	@$(call vedette,health)
doctor: | ready ## Status: What is wrong, why, and how to fix it (ARGS=--fix, ARGS=--production)
	@$(call screen,doctor)
sentinel-status: | ready ## Status: What each Sentinel says
	@$(call screen,sentinel-status)
addresses: | ready ## Status: The addresses that Sentinels tell clients, each tried from here
	@$(call screen,addresses)
info: | ready ## Status: Detailed Redis information (NODE=redis-slave-1 for one)
	@$(call vedette,info $(node))
ps: | ready ## Status: The processes: pid, state, memory, since when
	@$(call vedette,ps)
metrics: | ready ## Status: Key figures: throughput, hit rate, memory, lag, clients
	@$(call vedette,metrics)
alerts: | ready ## Status: What fires now, and what to do
	@$(call screen,alerts)
logs: | ready ## Status: Follow the logs of all services (NODE=redis-master for one)
	@$(call vedette,logs --follow $(node))
history: | ready ## Status: What happened: failovers, restarts, operations, with times and causes (ARGS=--follow for live events)
	@$(call vedette,history)
slowlog: | ready ## Status: Slow commands and latency (NODE=redis-slave-1 for one)
	@$(call vedette,slowlog $(node))
support-bundle: | ready ## Status: One archive without secrets and data, for somebody else (ARGS="--since 12h")
	@$(call vedette,support-bundle)

.PHONY: connect connect-master connect-info
connect: | ready ## Connect: redis-cli on one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,connect $(node))
connect-master: | ready ## Connect: redis-cli on the current master, as the Sentinels name it
	@$(call vedette,connect-master)
connect-info: | ready ## Connect: What a client needs, and code to paste (ARGS="--client ioredis")
	@$(call vedette,connect-info)
connect-slave-%: | ready ## Connect: redis-cli on redis-slave-1, 2, 3
	@$(call vedette,connect redis-slave-$*)
connect-sentinel-%: | ready ## Connect: redis-cli on redis-sentinel-1, 2, 3
	@$(call vedette,connect redis-sentinel-$*)

.PHONY: test-replication test-failover drill benchmark
test-replication: | ready ## Prove: Write on the master, read it on every replica, with times
	@$(call vedette,test-replication)
test-failover: | ready ## Prove: Kill the master and watch the failover, in milliseconds
	@$(call vedette,test-failover)
drill: | ready ## Prove: Practise a failure under load and judge what it cost (SCENARIO=kill, or all)
	@$(call vedette,drill $(if $(SCENARIO),$(call quote,$(SCENARIO))))
benchmark: | ready ## Prove: Run redis-benchmark against the master
	@$(call vedette,benchmark)

.PHONY: backup backup-list backup-verify backup-prune restore lost-writes flush-all
backup: | ready ## Data: Back up into backups/, from the most caught-up replica, and prove it
	@$(call vedette,backup)
backup-list: | ready ## Data: Every backup: size, age, whether it is good
	@$(call vedette,backup list)
backup-verify: | ready ## Data: Load every backup and compare it with its source (ARGS="ID" for some)
	@$(call vedette,backup verify $(if $(ARGS),,--all))
backup-prune: | ready ## Data: Which backups may go, and why the others stay (ARGS=--apply deletes them)
	@$(call vedette,backup prune)
restore: | ready ## Data: Put a backup in the place of all data (ARGS=latest, ARGS=--commit, ARGS=--rollback)
	@$(call vedette,restore)
lost-writes: | ready ## Data: Writes that a failover dropped; ARGS=--apply puts them back
	@$(call vedette,lost-writes)
flush-all: | ready ## Data: Delete all keys; asks for the name of the cluster
	@$(call vedette,flush-all)

.PHONY: acl certs certs-renew rotate-password rotate-commit
acl: | ready ## Security: Who may do what
	@$(call vedette,acl)
certs: | ready ## Security: The certificates, and until when they are valid
	@$(call vedette,certs show)
certs-renew: | ready ## Security: New certificates, while the cluster runs
	@$(call vedette,certs renew)
rotate-password: | ready ## Security: New passwords, while the cluster runs (ARGS="--user app" for the application's)
	@$(call vedette,rotate password)
rotate-commit: | ready ## Security: Take old passwords away once nobody uses them
	@$(call vedette,rotate --commit)

.PHONY: init validate render config completion version
init: | ready-build ## Configuration: Write a commented vedette.yaml
	@$(call vedette,init)
validate: | ready-build ## Configuration: Check vedette.yaml
	@$(call vedette,validate)
render: | ready-build ## Configuration: Write the Redis and Sentinel configurations into config/
	@$(call vedette,render)
config: | ready-build ## Configuration: Show every effective value and where it came from
	@$(call vedette,config show)
completion: | ready-build ## Configuration: Print shell completion (ARGS=bash|zsh|fish|powershell)
	@$(call vedette,completion)
version: | ready-build ## Configuration: Print the version
	@$(call vedette,version)

.PHONY: build lint test test-unit test-integration test-kubernetes test-node22 flaky attack soak bench
build: | ready-build ## Development: Build dist/ with type declarations, whether or not it is up to date
	@node scripts/build.mjs --force --types
lint: | ready-lint ## Development: Types, lint, format, dead code, shell scripts
	@npm run --silent lint
test: | ready-test ## Development: Lint and the tests (ALL=1 with those that take long; ARGS= are for vitest)
	@TEST_ALL=$(ALL) node scripts/test.mjs --lint $(ARGS)
test-unit: | ready-test ## Development: The tests without processes
	@node scripts/test.mjs --project unit $(ARGS)
test-integration: | ready-test ## Development: The tests on real Redis processes
	@TEST_ALL=$(ALL) node scripts/test.mjs --project integration $(ARGS)
test-kubernetes: | ready-build ## Development: A cluster on the Kubernetes that kubectl reaches, in a namespace of its own
	@node scripts/test.mjs --project kubernetes $(ARGS)
test-node22: | ready-test ## Development: Unit tests and a cluster with Node 22 (NODE22=/path/to/node)
	@node scripts/node22.mjs $(ARGS)
flaky: | ready-test ## Development: Run integration tests again and again on a busy machine, and rank what failed (FLAKY_RUNS=5, ARGS=test/integration/pause.test.ts)
	@TEST_ALL=$(ALL) FLAKY_RUNS=$(or $(FLAKY_RUNS),5) node scripts/flaky.mjs $(ARGS)
attack: | ready-test ## Development: Attack clusters in every mode of security, as before a release (another Redis: PATH=/opt/redis-8/bin:$PATH make attack)
	@TEST_ALL=1 node scripts/test.mjs --project attack $(ARGS)
soak: | ready-test ## Development: The long tests: ten minutes of random kills, freezes and double kills under a writing client (SOAK_MINUTES=10, or SOAK_ROUNDS=500) and many rounds of the live ones, or drills drawn at random (SOAK_FAULTS=200), failovers (SOAK_FAILOVERS=50), crashes in pairs (SOAK_PAIRS=300), changes of a running cluster (SOAK_CHANGES=60, in containers with SOAK_RUNTIME=docker), an hour with the console open (SOAK_CONSOLE=60), or faults beside large values and backups (SOAK_KEEPING=200)
	@TEST_ALL=1 SOAK_MINUTES=$${SOAK_MINUTES:-10} node scripts/test.mjs --project soak $(if $(SOAK_FAILOVERS)$(SOAK_FAULTS)$(SOAK_KEEPING)$(SOAK_PAIRS)$(SOAK_CHANGES)$(SOAK_CONSOLE),,--project attack) $(ARGS)
bench: | ready-test ## Development: Measure Vedette against bare Redis
	@npm run --silent bench -- $(ARGS)
