# Shortcuts for the most common commands, and the development tasks. Run `make` without arguments to list the targets.
#
# A shortcut runs one `./vedette` command. If it fails, make exits with 2 and shows the command's exit code in its error
# line. Scripts that need the exact code should call `./vedette COMMAND`.

.DEFAULT_GOAL := help

# Accept these variables only from the command line (`make clean YES=1`), not from the environment.
$(foreach name,FILE ARGS YES RUNTIME AREA ALL,$(if $(filter command,$(firstword $(origin $(name)))),,$(eval $(name) :=)))

# $(call quote,TEXT): quotes TEXT as one shell argument.
quote = '$(subst ','\'',$(1))'
flags = $(if $(FILE),-f $(call quote,$(FILE))) $(if $(RUNTIME),--runtime $(call quote,$(RUNTIME))) $(if $(YES),--yes)
# $(call vedette,COMMAND): runs COMMAND, followed by the options from FILE, RUNTIME, YES and ARGS.
vedette = ./vedette $(strip $(1) $(flags) $(ARGS))
# $(call screen,COMMAND): runs a status command, for which exit code 1 means that the cluster is unhealthy. On a
# terminal, ignores that code so that make adds no error line. Scripts still get the failure.
screen = $(vedette) || { code=$$?; [ $$code -eq 1 ] && [ -t 1 ] || exit $$code; }

.PHONY: help
help:
	@awk -f scripts/help.awk Makefile

# Any other target is probably a command. `config` must be named, because make would find the directory up to date.
.PHONY: config
.DEFAULT config:
	$(error there is no target `$@`. If it is a Vedette command, run `./vedette $(strip $@ $(ARGS))`; `make help` lists the targets)

.PHONY: up down restart clean
up: ## Lifecycle: Start the cluster, or apply changes from vedette.yaml
	@$(call vedette,up)
down: ## Lifecycle: Stop all services and keep the data
	@$(call vedette,down)
restart: ## Lifecycle: Restart the services one at a time
	@$(call vedette,restart)
clean: ## Lifecycle: Stop the cluster and delete all data, after confirmation (DANGEROUS)
	@$(call vedette,clean)

.PHONY: status health sentinel-status info logs
status: ## Status: Show nodes, roles, lag, Sentinels and findings
	@$(call screen,status)
health: ## Status: Run the health checks; fails if the cluster is unhealthy
	@$(call vedette,health)
sentinel-status: ## Status: Show each Sentinel's view of the cluster
	@$(call screen,sentinel-status)
info: ## Status: Show detailed Redis information
	@$(call vedette,info)
logs: ## Status: Follow the logs of all services
	@$(call vedette,logs --follow)

.PHONY: connect-master
connect-master: ## Connect: Open redis-cli on the current master, as reported by the Sentinels
	@$(call vedette,connect-master)
connect-slave-%: ## Connect: Open redis-cli on redis-slave-1, 2 or 3
	@$(call vedette,connect redis-slave-$*)
connect-sentinel-%: ## Connect: Open redis-cli on redis-sentinel-1, 2 or 3
	@$(call vedette,connect redis-sentinel-$*)

.PHONY: test-replication test-failover benchmark
test-replication: ## Testing: Write a key to the master and measure when it reaches each replica
	@$(call vedette,test-replication)
test-failover: ## Testing: Kill the master and measure the failover time
	@$(call vedette,test-failover)
benchmark: ## Testing: Run redis-benchmark against the master
	@$(call vedette,benchmark)

.PHONY: backup flush-all
backup: ## Data: Back up the most up-to-date replica to backups/ and verify the backup
	@$(call vedette,backup)
flush-all: ## Data: Delete all keys, after you confirm the cluster name
	@$(call vedette,flush-all)

# These targets install missing dependencies and build Vedette. If everything is up to date, they print nothing and take
# a few milliseconds. `needs` lists the programs that a target needs besides Redis.
.PHONY: ready ready-build ready-lint ready-test
ready:
	@scripts/bootstrap.sh runtime
ready-build:
	@scripts/bootstrap.sh build
ready-lint:
	@scripts/bootstrap.sh lint
ready-test:
	@scripts/bootstrap.sh test $(needs) $(filter-out /%,$(TEST_SERVER))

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
with_hosts = $(if $(TEST_HOSTS),,scripts/test-hosts.sh run)

.PHONY: generate build lint test test-all test-unit test-kubernetes test-hosts test-faults soak bench
build: | ready-build ## Development: Build dist/ with type declarations, even if it is up to date
	@node scripts/build.mjs --force --types
generate: | ready-build ## Development: Refresh the generated files: config/, the schemas, the reference pages and parts of the chart
	@$(vitest) --project unit $$(grep -rl --include='*.test.ts' expectGeneratedFile src test) --update
lint: | ready-lint ## Development: Check types, lint rules, formatting, dead code and shell scripts
	@npm run --silent lint
test: ## Development: Run lint, the unit tests and the tests of the core promises (ARGS is passed to Vitest)
	$(if $(ALL)$(AREA),$(error `make test` runs only the gate. Run `$(strip make test-all $(if $(AREA),AREA=$(call quote,$(AREA))))`))
	@node scripts/test.mjs gate -- $(ARGS)
test-all: ## Development: Run every test that fits on one machine (AREA=console for one area; AREA=list lists them)
	@node scripts/test.mjs $(AREA) -- $(ARGS)
test-unit: needs = procps
test-unit: | ready-test ## Development: Run only the unit and shell tests
	@$(vitest) --project unit $(ARGS)
test-kubernetes: | ready-build ## Development: Run the Kubernetes tests in a dedicated namespace of the current kubectl context
	@[ -n "$$TEST_KUBERNETES_IMAGE" ] || { echo 'TEST_KUBERNETES_IMAGE is not set. Run `docker build -t IMAGE .` and `docker push IMAGE`, then `make test-kubernetes TEST_KUBERNETES_IMAGE=IMAGE`.' >&2; exit 2; }
	@$(vitest) --project kubernetes $(ARGS)
test-hosts: needs = ansible chromium swift valkey-9
test-hosts: | ready-test ## Development: Run the tests on disposable Linux hosts, which needs root, or on those in TEST_HOSTS
	@# The test hosts' network has no registry, so fill npm's cache for the test of this page.
	-@npm install --silent --no-audit --ignore-scripts --prefix node_modules/.cache/three-hosts $$(sed -n 's/^npm install --prefix \. //p' docs/getting-started/three-hosts.md)
	@$(with_hosts) $(vitest) --project hosts $(ARGS)
test-faults: needs = haproxy
test-faults: | ready-test ## Development: Run the fault harness for hours (ARGS=crash-points for one mode; see test/faults/README.md)
	@$(if $(filter crash-points last-copy overload sentinel-events-local,$(ARGS)),,$(with_hosts)) $(vitest) --project faults $(ARGS)
soak: needs = chromium docker procps strace
soak: | ready-test ## Development: Run the long versions of the integration tests, which needs root
	@$(vitest) --project soak $(ARGS)
bench: needs = chromium monitoring python3-redis
bench: | ready-test ## Development: Benchmark Vedette against plain Redis
	@npm run --silent bench -- $(ARGS)
