import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import type { GrafanaSettings } from "../../topology/monitoring.ts";
import { replaceFile } from "./files.ts";
import { tryReadText } from "../file-reads.ts";
import type { HttpProxyResolver } from "../../render/alertmanager.ts";
import { isLoopback } from "../../topology/names.ts";
import { getProxyForUrl } from "../proxy-for.ts";

/** Alertmanager starts without them, and fails at the first alert. */
export function assertServiceFilesReadable(id: NodeId, files: readonly string[]): void {
  for (const file of files) {
    try {
      accessSync(file, constants.R_OK);
    } catch (cause) {
      throw new VedetteError(`starting ${id}: it needs ${file}`, {
        cause,
        next: "make that file, then vedette up",
      });
    }
  }
}

/** The secret in such a file; "" where it cannot be read, which `assertReadable` tells of. */
export function readSecretOrEmpty(file: string): string {
  return tryReadText(file)?.trim() ?? "";
}

/** The administrator's password: the topology's own file, else one that is made once and kept. */
export function getGrafanaPassword({ passwordFile }: GrafanaSettings, stateDir: string): string {
  return passwordFile === null
    ? readOrGeneratePassword(getGrafanaPasswordFile(stateDir))
    : readGrafanaPassword(passwordFile);
}

/** With which people and Prometheus come to Alertmanager: made once and kept. */
export function getAlertmanagerPassword(stateDir: string): string {
  return readOrGeneratePassword(getAlertmanagerPasswordFile(stateDir));
}

export function getAlertmanagerPasswordFile(stateDir: string): string {
  return join(stateDir, "alertmanager", "password");
}

/** With which people give orders at the console: made once and kept, until there is to be a new one. */
export function getConsolePassword(stateDir: string): string {
  return readOrGeneratePassword(getConsolePasswordFile(stateDir));
}

export function resetConsolePassword(stateDir: string): void {
  rmSync(getConsolePasswordFile(stateDir), { force: true });
}

function getConsolePasswordFile(stateDir: string): string {
  return join(stateDir, "console", "password");
}

function readOrGeneratePassword(file: string): string {
  const stored = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
  if (stored !== "") return stored;
  const generated = randomBytes(18).toString("base64url");
  replaceFile(file, `${generated}\n`);
  return generated;
}

/** Where the generated password is, for people. */
export function getGrafanaPasswordFile(stateDir: string): string {
  return join(stateDir, "grafana", "admin-password");
}

function readGrafanaPassword(file: string): string {
  try {
    return readFileSync(file, "utf8").trim();
  } catch (cause) {
    throw new VedetteError(`reading Grafana's password from ${file}`, {
      cause,
      next: "make that file, or leave monitoring.grafana.passwordFile out: one is generated then",
    });
  }
}

/**
 * The proxies of our own environment for Alertmanager. It looks into its environment itself since 0.26 only, and an older one does not
 * start where it is told to.
 *
 * @param inside it runs in a container, where a proxy that listens on this machine alone is out of reach
 */
export function createHttpProxyResolver(inContainer: boolean): HttpProxyResolver {
  return (target) => {
    const proxy = getProxyForUrl("url" in target ? target.url : readSecretOrEmpty(target.file), process.env);
    if (proxy === null || (inContainer && isLoopback(new URL(proxy).hostname))) return {};
    return { http_config: { proxy_url: proxy } };
  };
}
