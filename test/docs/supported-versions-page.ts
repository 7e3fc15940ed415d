import { parse } from "yaml";
import packageJson from "../../package.json" with { type: "json" };
import { AUX_SERVICE_IMAGES, ENGINE_IMAGES, NODEJS_IMAGE } from "../../src/config/settings/default-images.ts";
import {
  SECURITY_FIXES,
  SECURITY_FIXES_MAX_AGE_DAYS,
} from "../../src/features/diagnostics/doctor/doctor-version-checks.ts";
import { MIN_DOCKER_VERSION } from "../../src/runtimes/docker/docker-engine.ts";
import { MIN_REDIS_EXPORTER_VERSION } from "../../src/runtimes/local/aux-service-binaries.ts";
import { readRepoFile } from "../repo-files.ts";

/** Returns the version that follows `name=` in the bootstrap script. */
function readBootstrapVersion(name: string): string {
  const version = new RegExp(String.raw`\b${name}=([\d.]+)`).exec(readRepoFile("scripts/bootstrap.sh"))?.[1];
  if (version === undefined) throw new Error(`scripts/bootstrap.sh does not set a version for ${name}`);
  return version;
}

/**
 * Renders the supported versions. The literal versions are those of the test environment, mostly the packages
 * of Debian 12, which no script pins.
 */
export function renderSupportedVersionsPage(): string {
  const { kubeVersion } = parse(readRepoFile("chart/Chart.yaml")) as { kubeVersion: string };
  return `# Supported versions

**Minimum** is the oldest version that Vedette accepts; a dash means that it checks none. **Tested** lists the versions
that the tests have run with. Other versions from the minimum upward are expected to work.

## Servers

| Server | Minimum | Tested | Default image (untested) |
| --- | --- | --- | --- |
| Redis | ${readBootstrapVersion("redis_minimum")} | 7.0 (all tests), ${readBootstrapVersion("redis-server")} (main tests), 8.12 (core promises, backups, standby, security, upgrades) | \`${ENGINE_IMAGES.redis}\` |
| Valkey | - | ${readBootstrapVersion("valkey-server")} (main tests), 9.2 (core promises, backups, standby, security, upgrades) | \`${ENGINE_IMAGES.valkey}\` |

The main tests are the unit tests, the shorter integration and Docker tests, and those of upgrades. Redis 8.12 and Valkey 9.2 are
built from source, and tested only as local processes.

Valkey 9 or later can [adopt or restore the data of Redis 7.4 or later](../guides/migration.md#migrate-from-redis-74-or-later-to-valkey) if a trial
load succeeds. The tests move data from Redis ${readBootstrapVersion("redis-server")} to Valkey ${readBootstrapVersion("valkey-server")}.

For security fixes, run at least the following patch release of your release line. \`vedette doctor\` reports an older
upstream build as [VERSION_OUTDATED](findings.md#version_outdated). Distribution packages may contain backported fixes.

- Redis, as of ${SECURITY_FIXES.redis.date}: ${SECURITY_FIXES.redis.minimums.join(", ")}
- Valkey, as of ${SECURITY_FIXES.valkey.date}: ${SECURITY_FIXES.valkey.minimums.join(", ")}

Each list expires ${SECURITY_FIXES_MAX_AGE_DAYS} days after its date.
\`vedette doctor\` then cannot tell whether a server that meets the minimum has all fixes, and reports
[VERSION_UNVERIFIED](findings.md#version_unverified). It reports the same for a release line that is newer than the list.

## Platforms

| Component | Minimum | Tested | Needed for |
| --- | --- | --- | --- |
| Node.js | ${packageJson.engines.node.replace(">=", "")} | 26 | Vedette itself. Containers use \`${NODEJS_IMAGE}\`. |
| Docker Engine | ${MIN_DOCKER_VERSION} | 20.10 | The [Docker runtime](../guides/docker.md). |
| Docker Compose | - | 1.29, 5.5 (main tests) | The Docker runtime. Vedette finds \`docker compose\` or \`docker-compose\`. |
| Kubernetes | ${/\d+\.\d+/.exec(kubeVersion)?.[0]} | 1.34 | The [Kubernetes runtime](../guides/kubernetes.md), with kubectl. |
| Helm | 3.14 | ${readBootstrapVersion("kubernetes-helm")} | The Kubernetes runtime. |

## Proxy and monitoring

| Component | Minimum | Tested | Default image (untested) |
| --- | --- | --- | --- |
| HAProxy | - | 2.6, 3.4 (proxy tests) | \`${AUX_SERVICE_IMAGES.proxy}\` |
| redis_exporter | ${MIN_REDIS_EXPORTER_VERSION.join(".")} | 1.45 | \`${AUX_SERVICE_IMAGES.exporter}\` |
| Prometheus | - | 2.42 | \`${AUX_SERVICE_IMAGES.prometheus}\` |
| Alertmanager | - | 0.25 | \`${AUX_SERVICE_IMAGES.alertmanager}\` |
| Grafana | - | None; see [below](#checked-only-against-source-code). | \`${AUX_SERVICE_IMAGES.grafana}\` |

The Docker tests build their images from the installed programs, so they do not cover the default images.
Do not use HAProxy 3.5, whose automatic chroot hides the proxy's own socket.

## Operating systems

| System | Status |
| --- | --- |
| Debian 12 on x86-64 | Tested. |
| Debian 13 on x86-64 | One test follows the [hosts guide](../guides/hosts.md) with the distribution's Valkey 8.1. The other tests have not run. |
| Linux on ARM64 | Not tested on real hardware. Under qemu-user, an archive with Debian's ARM64 Node.js starts a cluster of x86-64 servers. The \`.deb\` and the image are not tested. |
| Ubuntu, Fedora and macOS | Not tested. The shell tests have passed with uutils 0.12; Ubuntu 26.04 has uutils 0.8 instead of GNU coreutils. \`make up\` can install Redis with apt, dnf or Homebrew. Starting at boot requires systemd. |
| Windows | Not supported. Vedette needs a POSIX shell and POSIX signals. |

## Checked only against source code

These programs have not run with Vedette. The tests check only Vedette's side.

| Program | Behavior that Vedette relies on |
| --- | --- |
| The modules of Redis 8 | The official images and packages have them at the paths that \`redis.modules\` uses, with the ACL categories and internal commands of versions 8.0 to 8.12. The tests use RediSearch 1.2 and stand-ins for JSON and search, only as local processes. RedisBloom 8.12 has run once, built from source. |
| Grafana | It finds its files through \`--homepath\`, and \`grafana cli\` resets the admin password. The dashboards' links, variables and layout have not been seen in it. |
| Amazon's network policy controller (EKS) | An egress rule admits a Service if it matches the Service's selector. |

The chart's rules are tested with \`promtool\`, but not with the Prometheus Operator. No test uses EKS Pod Identity, a cloud's load balancer, or a migration from a managed service.
Backups in S3 are tested against OpenStack Swift's S3 API over HTTP, but not against Amazon S3.
redis-py, go-redis, Jedis and Lettuce are tested as builds from their release tags, not as published packages.`;
}
