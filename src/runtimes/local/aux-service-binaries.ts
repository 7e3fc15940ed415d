import { execFileSync } from "node:child_process";
import type { ContainerAuxService } from "../../config/aux-services.ts";
import { findOnPath } from "../control-plane/processes/binaries.ts";
import { tryOrNull } from "../../base/errors.ts";

/**
 * The oldest supported `redis_exporter` version. Older versions use other names for the metrics that the
 * rules query.
 */
export const MIN_REDIS_EXPORTER_VERSION = [1, 44] as const;

interface BinarySpec {
  /** The binary's possible names, with the upstream name first. */
  names: readonly string[];
  /** The leading arguments, by binary name. */
  args?: Record<string, readonly string[]>;
  installHint: string;
  /** The flag that prints the version, if it is not `--version`, which HAProxy rejects. */
  versionFlag?: string;
}

export const AUX_SERVICE_BINARIES: Record<ContainerAuxService["kind"], BinarySpec> = {
  proxy: { names: ["haproxy"], installHint: "sudo apt-get install haproxy", versionFlag: "-v" },
  exporter: {
    names: ["redis_exporter", "prometheus-redis-exporter"],
    installHint: "sudo apt-get install prometheus-redis-exporter",
    versionFlag: "-version",
  },
  prometheus: { names: ["prometheus"], installHint: "sudo apt-get install prometheus" },
  alertmanager: {
    names: ["alertmanager", "prometheus-alertmanager"],
    installHint: "sudo apt-get install prometheus-alertmanager",
  },
  grafana: {
    names: ["grafana", "grafana-server"],
    args: { grafana: ["server"] },
    installHint: "https://grafana.com/docs/grafana/latest/setup-grafana/installation/",
  },
};

export interface FoundAuxServiceBinary {
  path: string;
  args: readonly string[];
}

/**
 * Finds the binary of an auxiliary service, or returns why it is unavailable and how to fix that. The lookup
 * is not cached, because the binary may be installed later.
 */
export function findAuxServiceBinary(
  kind: ContainerAuxService["kind"],
  env: NodeJS.ProcessEnv,
): FoundAuxServiceBinary | { missing: string } {
  const { names, args = {}, installHint } = AUX_SERVICE_BINARIES[kind];
  for (const name of names) {
    const path = findOnPath(name, env);
    if (path === null) continue;
    const versionProblem = kind === "exporter" ? checkExporterVersion(path) : null;
    return versionProblem === null ? { path, args: args[name] ?? [] } : { missing: versionProblem };
  }
  return { missing: `${names.join(" or ")} was not found on PATH (to install: ${installHint})` };
}

const versionCache = new Map<string, string | null>();

/**
 * Returns the version that the exporter reports, or null if it reports none. The result is cached, because
 * the check starts a process.
 */
function getExporterVersion(path: string): string | null {
  return versionCache.getOrInsertComputed(
    path,
    () => /Exporter v?(\d+\.\d+\.\d+)/.exec(readVersionOutput(path))?.[1] ?? null,
  );
}

function readVersionOutput(path: string): string {
  // The exporter prints its version to stderr.
  const args = ["-c", 'exec "$1" -version 2>&1', "sh", path];
  return tryOrNull(() => execFileSync("sh", args, { encoding: "utf8", timeout: 5_000 })) ?? "";
}

function checkExporterVersion(path: string): string | null {
  const version = getExporterVersion(path);
  if (version === null) return `${path} does not report a version and may not be redis_exporter`;
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [minMajor, minMinor] = MIN_REDIS_EXPORTER_VERSION;
  if (major > minMajor || (major === minMajor && minor >= minMinor)) return null;
  return `${path} is version ${version}, but the required metrics need ${MIN_REDIS_EXPORTER_VERSION.join(".")} or newer`;
}
