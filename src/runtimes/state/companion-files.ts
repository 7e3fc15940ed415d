import { randomBytes } from "node:crypto";
import { accessSync, constants, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import type { GrafanaSettings } from "../../topology/monitoring.ts";
import { replaceFile } from "./files.ts";
import { textOrNull } from "../file-reads.ts";
import type { Through } from "../../render/alertmanager.ts";
import { isLoopback } from "../../topology/names.ts";
import { proxyFor } from "../proxy-for.ts";

/** Alertmanager starts without them, and fails at the first alert. */
export function assertReadable(id: NodeId, files: readonly string[]): void {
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
export function secretIn(file: string): string {
  return textOrNull(file)?.trim() ?? "";
}

/** The administrator's password: the topology's own file, else one that is made once and kept. */
export function grafanaPassword({ passwordFile }: GrafanaSettings, stateDir: string): string {
  return passwordFile === null ? keptPassword(grafanaPasswordFile(stateDir)) : readSecret(passwordFile);
}

/** With which people and Prometheus come to Alertmanager: made once and kept. */
export function alertmanagerPassword(stateDir: string): string {
  return keptPassword(alertmanagerPasswordFile(stateDir));
}

export function alertmanagerPasswordFile(stateDir: string): string {
  return join(stateDir, "alertmanager", "password");
}

/** With which people give orders at the console: made once and kept, until there is to be a new one. */
export function consolePassword(stateDir: string): string {
  return keptPassword(consolePasswordFile(stateDir));
}

export function renewConsolePassword(stateDir: string): void {
  rmSync(consolePasswordFile(stateDir), { force: true });
}

function consolePasswordFile(stateDir: string): string {
  return join(stateDir, "console", "password");
}

function keptPassword(file: string): string {
  const known = existsSync(file) ? readFileSync(file, "utf8").trim() : "";
  if (known !== "") return known;
  const made = randomBytes(18).toString("base64url");
  replaceFile(file, `${made}\n`);
  return made;
}

/** Where the generated password is, for people. */
export function grafanaPasswordFile(stateDir: string): string {
  return join(stateDir, "grafana", "admin-password");
}

function readSecret(file: string): string {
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
export function throughProxy(inside: boolean): Through {
  return (to) => {
    const proxy = proxyFor("link" in to ? to.link : secretIn(to.file), process.env);
    if (proxy === null || (inside && isLoopback(new URL(proxy).hostname))) return {};
    return { http_config: { proxy_url: proxy } };
  };
}
