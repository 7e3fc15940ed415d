import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { tryOrNull, VedetteError } from "../../../base/errors.ts";
import { advise, setting, vedette } from "../../../base/remedy.ts";
import { readSharedUserText, readUserText } from "../../../base/user-files.ts";
import { UserTextError } from "../../../base/user-text.ts";
import type { NodeId, Topology } from "../../../config/topology.ts";
import type { AuxService } from "../../../config/aux-services.ts";
import type { GrafanaSettings } from "../../../config/settings/monitoring-settings.ts";
import { replaceFile } from "../../../state/state-files.ts";
import type { HttpProxyResolver } from "../../../render/monitoring/alertmanager-config.ts";
import { isLoopback } from "../../../config/names-and-addresses.ts";
import { getHttpProxyForUrl } from "../../../config/http-proxy-env.ts";
import { createStateDir } from "../../../state/state-marker.ts";

/**
 * Throws if a file that a service needs is unreadable. Alertmanager would start without it and only fail at
 * the first alert.
 */
export function assertServiceFilesReadable(id: NodeId, files: readonly string[]): void {
  for (const file of files) {
    try {
      accessSync(file, constants.R_OK);
    } catch (cause) {
      throw new VedetteError(`starting ${id}: cannot read the required file ${file}`, {
        cause,
        next: advise`create that file or make it readable, then run ${vedette`up`}`,
      });
    }
  }
}

/**
 * Returns the trimmed contents of a secret file, or "" if it is unreadable; `assertServiceFilesReadable`
 * reports that case.
 */
export function readSecretOrEmpty(file: string): string {
  return tryOrNull(() => readUserText(file).trim()) ?? "";
}

/**
 * Returns the Grafana admin password from the configured `passwordFile`, or else a password that is generated
 * once and stored.
 */
export function getGrafanaPassword({ passwordFile }: GrafanaSettings, stateDir: string): string {
  return passwordFile === null
    ? readOrGeneratePassword(getGrafanaPasswordFile(stateDir))
    : readGrafanaPassword(passwordFile);
}

/**
 * Returns the password with which users and Prometheus authenticate to Alertmanager. It is generated once and
 * stored.
 */
export function getAlertmanagerPassword(stateDir: string): string {
  createStateDir(stateDir); // `render` generates this password before the first `up`
  return readOrGeneratePassword(getAlertmanagerPasswordFile(stateDir));
}

/** Returns the path of the generated Alertmanager password. */
export function getAlertmanagerPasswordFile(stateDir: string): string {
  return join(stateDir, "alertmanager", "password");
}

/**
 * Returns the password required to run jobs in the web console. It is generated once and stored until it is
 * reset.
 */
export function getConsolePassword(stateDir: string): string {
  createStateDir(stateDir); // the console can run before the first `up`
  return readOrGeneratePassword(getConsolePasswordFile(stateDir));
}

/** Deletes the stored console password, so that a new one is generated on next use. */
export function resetConsolePassword(stateDir: string): void {
  rmSync(getConsolePasswordFile(stateDir), { force: true });
}

function getConsolePasswordFile(stateDir: string): string {
  return join(stateDir, "console", "password");
}

/** Returns the path of the bearer token for remote scrapes. Plain hosts share it, like everything in `secrets/`. */
export function getMetricsTokenFile({ stateDir, hosts }: Topology): string {
  return hosts.length === 0 ? join(stateDir, "metrics", "token") : join(stateDir, "secrets", "metrics-token");
}

/** Generates and stores the bearer token for remote scrapes, unless it exists. */
export function ensureMetricsToken(topology: Topology): void {
  readOrGeneratePassword(getMetricsTokenFile(topology));
}

function readOrGeneratePassword(file: string): string {
  const stored = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
  if (stored !== "") return stored;
  const generated = randomBytes(18).toString("base64url");
  replaceFile(file, `${generated}\n`);
  return generated;
}

/** Returns the path of the generated Grafana admin password, where users can look it up. */
export function getGrafanaPasswordFile(stateDir: string): string {
  return join(stateDir, "grafana", "admin-password");
}

/** Returns the path of the Grafana admin password that applies: the configured file, or else the generated one. */
export function selectGrafanaPasswordFile({ monitoring, stateDir }: Topology): string {
  return monitoring?.grafana?.passwordFile ?? getGrafanaPasswordFile(stateDir);
}

/** Returns the passwords that a service reads from a file only at its start, so that a change restarts it. */
export function listStartupPasswords(topology: Topology, { kind }: AuxService): string[] {
  return kind === "grafana" ? [readSecretOrEmpty(selectGrafanaPasswordFile(topology))] : [];
}

function readGrafanaPassword(file: string): string {
  try {
    return readSharedUserText(file).trim();
  } catch (cause) {
    throw new VedetteError(`reading the Grafana password from ${file}`, {
      cause,
      next:
        cause instanceof UserTextError
          ? cause.remedy
          : advise`create that file, or remove ${setting("monitoring.grafana.passwordFile")} to use a generated password`,
    });
  }
}

/**
 * Returns a function that derives an Alertmanager receiver's HTTP proxy settings from this process's
 * environment.
 *
 * Alertmanager can read proxy variables itself only since 0.26, and older versions fail to start with that
 * option.
 *
 * @param inContainer true if Alertmanager runs in a container, which cannot reach a proxy on the host's
 *   loopback interface
 */
export function createHttpProxyResolver(inContainer: boolean): HttpProxyResolver {
  return (target) => {
    const proxy = getHttpProxyForUrl(
      "url" in target ? target.url : readSecretOrEmpty(target.file),
      process.env,
    );
    if (proxy === null || (inContainer && isLoopback(new URL(proxy).hostname))) return {};
    return { http_config: { proxy_url: proxy } };
  };
}
