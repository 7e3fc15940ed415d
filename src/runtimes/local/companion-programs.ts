import { execFileSync } from "node:child_process";
import type { Contained } from "../../topology/companions.ts";
import { lookUp } from "../state/binaries.ts";
import { orNull } from "../../errors.ts";

/** Older exporters have other names for what the rules ask. */
const OLDEST_EXPORTER = [1, 44] as const;

interface Known {
  /** Names under which the program is found, the upstream one first. */
  names: readonly string[];
  /** In front of all other arguments, by name. */
  args?: Record<string, readonly string[]>;
  install: string;
  /** Has it tell its version, where `--version` does not: to HAProxy that is an error. */
  version?: string;
}

export const PROGRAMS: Record<Contained["kind"], Known> = {
  proxy: { names: ["haproxy"], install: "sudo apt-get install haproxy", version: "-v" },
  exporter: {
    names: ["redis_exporter", "prometheus-redis-exporter"],
    install: "sudo apt-get install prometheus-redis-exporter",
    version: "-version",
  },
  prometheus: { names: ["prometheus"], install: "sudo apt-get install prometheus" },
  alertmanager: {
    names: ["alertmanager", "prometheus-alertmanager"],
    install: "sudo apt-get install prometheus-alertmanager",
  },
  grafana: {
    names: ["grafana", "grafana-server"],
    args: { grafana: ["server"] },
    install: "https://grafana.com/docs/grafana/latest/setup-grafana/installation/",
  },
};

export interface Found {
  path: string;
  args: readonly string[];
}

/** The program of a companion, or why there is none and what to do. Looked up anew each time: it may be installed later. */
export function findProgram(kind: Contained["kind"], env: NodeJS.ProcessEnv): Found | { missing: string } {
  const { names, args = {}, install } = PROGRAMS[kind];
  for (const name of names) {
    const path = lookUp(name, env);
    if (path === null) continue;
    const tooOld = kind === "exporter" ? exporterTooOld(path) : null;
    return tooOld === null ? { path, args: args[name] ?? [] } : { missing: tooOld };
  }
  return { missing: `there is no ${names.join(" or ")} on the PATH (${install})` };
}

const versions = new Map<string, string | null>();

/** The exporter's version, as it tells it; null when it does not. Asked once: it starts a process. */
function exporterVersion(path: string): string | null {
  const known = versions.get(path);
  if (known !== undefined) return known;
  const version = /Exporter v?(\d+\.\d+\.\d+)/.exec(versionText(path))?.[1] ?? null;
  versions.set(path, version);
  return version;
}

function versionText(path: string): string {
  // It writes to stderr.
  const args = ["-c", 'exec "$1" -version 2>&1', "sh", path];
  return orNull(() => execFileSync("sh", args, { encoding: "utf8", timeout: 5_000 })) ?? "";
}

function exporterTooOld(path: string): string | null {
  const version = exporterVersion(path);
  if (version === null) return `${path} does not tell its version: is it redis_exporter?`;
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [oldMajor, oldMinor] = OLDEST_EXPORTER;
  if (major > oldMajor || (major === oldMajor && minor >= oldMinor)) return null;
  return `${path} is version ${version}; ${OLDEST_EXPORTER.join(".")} is the oldest that has the figures`;
}
