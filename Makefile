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
needs_node = @if [ -z $(call quote,$(NODE)) ]; then echo 'NODE is required, for example: make $@ NODE=redis-slave-1' >&2; exit 2; fi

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
up: | ready ready-monitoring ## Lifecycle: Start the cluster, or apply changes from vedette.yaml
	@$(call vedette,up)
down: | ready ## Lifecycle: Stop all services and keep the data
	@$(call vedette,down)
restart: | ready ## Lifecycle: Restart the services one at a time (ALL_AT_ONCE=1 stops all first; NODE=redis-slave-1 for one node)
	@$(call vedette,restart $(if $(ALL_AT_ONCE),--all-at-once) $(node))
start: | ready ## Lifecycle: Start one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,start $(node))
stop: | ready ## Lifecycle: Stop one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,stop $(node))
pause: | ready ## Lifecycle: Pause automatic failover and restarts for maintenance (ARGS="--for 30m")
	@$(call vedette,pause)
resume: | ready ## Lifecycle: Resume automatic failover and restarts
	@$(call vedette,resume)
reinit: | ready ## Lifecycle: Rebuild a replica from the master's data (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,reinit $(node))
upgrade: | ready ## Lifecycle: Perform a rolling upgrade to the installed Redis version
	@$(call vedette,upgrade)
sentinel-reset: | ready ## Lifecycle: Remove stale replicas and Sentinels from the Sentinel state
	@$(call vedette,sentinel reset)
adopt: | ready ## Lifecycle: Migrate from an existing Redis server (ARGS="10.0.0.5:6379", ARGS=--rollback, ARGS=--commit)
	@$(call vedette,adopt)
clean: | ready ## Lifecycle: Stop the cluster and delete all data, after confirmation (DANGEROUS)
	@$(call vedette,clean)

.PHONY: switchover
switchover: | ready ## Lifecycle: Promote a replica to master without losing writes (ARGS="--to redis-slave-1")
	@$(call vedette,switchover)

.PHONY: status console health doctor sentinel-status addresses info ps metrics alerts logs history slowlog support-bundle
status: | ready ## Status: Show nodes, roles, lag, Sentinels and findings (ARGS=--watch, ARGS=--json)
	@$(call screen,status)
console: | ready ## Status: Serve the web console, with live status (ARGS="--port 6500")
	@$(call vedette,console)
health: | ready ## Status: Run the health checks; fails if the cluster is unhealthy
	@$(call vedette,health)
doctor: | ready ## Status: Diagnose problems and suggest fixes (ARGS=--fix, ARGS=--production)
	@$(call screen,doctor)
sentinel-status: | ready ## Status: Show each Sentinel's view of the cluster
	@$(call screen,sentinel-status)
addresses: | ready ## Status: List the addresses that the Sentinels announce, and test each from this host
	@$(call screen,addresses)
info: | ready ## Status: Show detailed Redis information (NODE=redis-slave-1 for one node)
	@$(call vedette,info $(node))
ps: | ready ## Status: List the processes with their PID, state, memory and uptime
	@$(call vedette,ps)
metrics: | ready ## Status: Show key metrics: throughput, hit rate, memory, lag and clients
	@$(call vedette,metrics)
alerts: | ready ## Status: Show firing alerts and how to respond
	@$(call screen,alerts)
logs: | ready ## Status: Follow the logs of all services (NODE=redis-master for one node)
	@$(call vedette,logs --follow $(node))
history: | ready ## Status: Show past failovers, restarts and operations, with times and causes (ARGS=--follow for live events)
	@$(call vedette,history)
slowlog: | ready ## Status: Show slow commands and latency (NODE=redis-slave-1 for one node)
	@$(call vedette,slowlog $(node))
support-bundle: | ready ## Status: Create a diagnostics archive without secrets or user data (ARGS="--since 12h")
	@$(call vedette,support-bundle)

.PHONY: connect connect-master connect-info
connect: | ready ## Connect: Open redis-cli on one node (NODE=redis-slave-1)
	$(needs_node)
	@$(call vedette,connect $(node))
connect-master: | ready ## Connect: Open redis-cli on the current master, as reported by the Sentinels
	@$(call vedette,connect-master)
connect-info: | ready ## Connect: Show client connection settings and example code (ARGS="--client ioredis")
	@$(call vedette,connect-info)
connect-slave-%: | ready ## Connect: Open redis-cli on redis-slave-1, 2 or 3
	@$(call vedette,connect redis-slave-$*)
connect-sentinel-%: | ready ## Connect: Open redis-cli on redis-sentinel-1, 2 or 3
	@$(call vedette,connect redis-sentinel-$*)

.PHONY: test-replication test-failover drill benchmark
test-replication: | ready ## Testing: Write a key to the master and measure when it reaches each replica
	@$(call vedette,test-replication)
test-failover: | ready ## Testing: Kill the master and measure the failover time
	@$(call vedette,test-failover)
drill: | ready ## Testing: Inject a fault under load and evaluate its impact (SCENARIO=kill, or all)
	@$(call vedette,drill $(if $(SCENARIO),$(call quote,$(SCENARIO))))
benchmark: | ready ## Testing: Run redis-benchmark against the master
	@$(call vedette,benchmark)

.PHONY: backup backup-list backup-verify backup-prune restore lost-writes flush-all
backup: | ready ## Data: Back up the most up-to-date replica to backups/ and verify the backup
	@$(call vedette,backup)
backup-list: | ready ## Data: List backups with their size, age and verification status
	@$(call vedette,backup list)
backup-verify: | ready ## Data: Load every backup and compare it with its source (ARGS="ID" for specific backups)
	@$(call vedette,backup verify $(if $(ARGS),,--all))
backup-prune: | ready ## Data: Show which backups can be pruned and why the others are kept (ARGS=--apply to prune)
	@$(call vedette,backup prune)
restore: | ready ## Data: Replace all data with a backup (ARGS=latest, ARGS=--commit, ARGS=--rollback)
	@$(call vedette,restore)
lost-writes: | ready ## Data: Show writes that were lost in a failover (ARGS=--apply to replay them)
	@$(call vedette,lost-writes)
flush-all: | ready ## Data: Delete all keys, after you confirm the cluster name
	@$(call vedette,flush-all)

.PHONY: acl certs certs-renew rotate-password rotate-commit
acl: | ready ## Security: Show the ACL users and their permissions
	@$(call vedette,acl)
certs: | ready ## Security: Show the TLS certificates and their expiry dates
	@$(call vedette,certs show)
certs-renew: | ready ## Security: Renew the TLS certificates while the cluster is running
	@$(call vedette,certs renew)
rotate-password: | ready ## Security: Rotate passwords while the cluster is running (ARGS="--user app" for the application user)
	@$(call vedette,rotate password)
rotate-commit: | ready ## Security: Revoke the old passwords once no client uses them
	@$(call vedette,rotate --commit)

.PHONY: init validate render config completion version
init: | ready-build ## Configuration: Write a commented vedette.yaml
	@$(call vedette,init)
validate: | ready-build ## Configuration: Validate vedette.yaml
	@$(call vedette,validate)
render: | ready-build ## Configuration: Write the Redis and Sentinel configuration files to config/
	@$(call vedette,render)
config: | ready-build ## Configuration: Show every effective setting and its source
	@$(call vedette,config show)
completion: | ready-build ## Configuration: Print a shell completion script (ARGS=bash|zsh|fish|powershell)
	@$(call vedette,completion)
version: | ready-build ## Configuration: Print the version
	@$(call vedette,version)

.PHONY: docs screenshots
docs: site/node_modules/.package-lock.json ## Development: Build the documentation site into site/dist/ (ARGS=dev serves it with live reload)
	@site/node_modules/.bin/vitepress $(or $(ARGS),build) site
	@$(if $(ARGS),true,echo 'Built site/dist/. To browse it, run `make docs ARGS=dev`.')
site/node_modules/.package-lock.json: site/package-lock.json
	@cd site && npm ci --no-audit --no-fund
screenshots: | ready ## Development: Recreate docs/images/ from a real cluster on the default ports (needs Chromium and VHS)
	@node scripts/screenshots.mjs

.PHONY: release
release: | ready-build ## Development: Build the release artifacts into release/ (ARGS="npm linux" for only some of npm, linux, image and chart)
	@scripts/release.sh $(ARGS)

vitest = node_modules/.bin/vitest run

.PHONY: build lint test test-unit test-integration test-kubernetes test-hosts attack soak bench
build: | ready-build ## Development: Build dist/ with type declarations, even if it is up to date
	@node scripts/build.mjs --force --types
lint: | ready-lint ## Development: Check types, lint rules, formatting, dead code and shell scripts
	@npm run --silent lint
# Lint has no timeouts, so it runs at the lowest priority and uses the CPU time that the tests leave. It gets one thread,
# because parallel type checkers would each check the shared files. It prints nothing unless it fails.
test: | ready-test ## Development: Run lint and the tests (ALL=1 includes the slow tests; ARGS is passed to Vitest)
	@{ output=$$(GOMAXPROCS=1 GOGC=300 nice -n 19 npm run --silent lint 2>&1) || { printf '%s\n' "$$output"; exit 1; }; } & \
	TEST_ALL=$(ALL) $(vitest) --project all $(ARGS); status=$$?; \
	wait $$! || { echo 'Lint failed: see above, or run `make lint`.' >&2; status=1; }; \
	exit $$status
test-unit: | ready-test ## Development: Run the unit tests, which start no servers
	@$(vitest) --project unit $(ARGS)
test-integration: | ready-test ## Development: Run the integration tests against real Redis processes
	@TEST_ALL=$(ALL) $(vitest) --project integration $(ARGS)
test-kubernetes: | ready-build ## Development: Run the Kubernetes tests in a dedicated namespace of the current kubectl context
	@[ -n "$$TEST_KUBERNETES_IMAGE" ] || { echo 'TEST_KUBERNETES_IMAGE is not set. Run `docker build -t IMAGE .` and `docker push IMAGE`, then `make test-kubernetes TEST_KUBERNETES_IMAGE=IMAGE`.' >&2; exit 2; }
	@$(vitest) --project kubernetes $(ARGS)
test-hosts: | ready-build ## Development: Run the tests on the Linux hosts in TEST_HOSTS (see CONTRIBUTING.md)
	@$(vitest) --project hosts $(ARGS)
attack: | ready-test ## Development: Run the pre-release attack tests in every security mode (for another Redis version: PATH=/opt/redis-8/bin:$PATH make attack)
	@TEST_ALL=1 $(vitest) --project attack $(ARGS)
soak: | ready-test ## Development: Run ten minutes of random faults and the attack tests (see CONTRIBUTING.md for the other modes)
	@TEST_ALL=1 SOAK_MINUTES=$${SOAK_MINUTES:-10} $(vitest) --project soak $(if $(SOAK_FAILOVERS)$(SOAK_FAULTS)$(SOAK_KEEPING)$(SOAK_PAIRS)$(SOAK_CHANGES)$(SOAK_SWITCHOVERS)$(SOAK_RESTARTS)$(SOAK_CONSOLE),,--project attack) $(ARGS)
bench: | ready-test ## Development: Benchmark Vedette against plain Redis
	@npm run --silent bench -- $(ARGS)
