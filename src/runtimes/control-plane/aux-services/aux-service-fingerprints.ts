import { createHash } from "node:crypto";
import { join } from "node:path";
import { getAuxServiceUrl, type AuxService } from "../../../config/aux-services.ts";
import type { NodeId, Topology } from "../../../config/topology.ts";
import type { PendingAuxServiceChange } from "../../interface/aux-service-host.ts";
import { readJson, replaceJson } from "../../../state/state-files.ts";
import type { StatePaths } from "../../../state/state-paths.ts";
import type { AuxServicePortChecker } from "./aux-service-ports.ts";
import type { NodeProcess, AuxServiceStatus } from "../../../cluster/snapshot.ts";
import { toPlainObject } from "../../../base/file-reads.ts";

/**
 * A fingerprint of the settings that an auxiliary service was started with. A difference requires a restart
 * or reload.
 */
export interface AuxServiceFingerprint {
  /** Hash of the command line or container definition. */
  command: string;
  /** Hash of the configuration files that the service can reload. */
  config: string;
  /** The URL that the service was started with. */
  url: string;
}

/** Computes the fingerprint of an auxiliary service from its URL, command and configuration file contents. */
export function computeAuxServiceFingerprint(
  url: string,
  command: unknown,
  config: readonly string[],
): AuxServiceFingerprint {
  const hash = (value: unknown) =>
    createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 16);
  return { command: hash(command), config: hash(config), url };
}

/** Saves the fingerprint that an auxiliary service was started with. */
export function saveAuxServiceFingerprint(
  paths: StatePaths,
  id: NodeId,
  fingerprint: AuxServiceFingerprint,
): void {
  replaceJson(getFingerprintFile(paths, id), fingerprint);
}

/** Records the configuration hash after a reload. The rest of the service's fingerprint is unchanged. */
export function recordAuxServiceReload(paths: StatePaths, id: NodeId, config: string): void {
  replaceJson(getFingerprintFile(paths, id), { ...readFingerprint(paths, id), config });
}

/**
 * Returns whether a running auxiliary service needs a restart or a reload to match the fingerprint; null if
 * it already matches.
 */
export function getPendingAuxServiceChange(
  paths: StatePaths,
  id: NodeId,
  fingerprint: AuxServiceFingerprint,
): PendingAuxServiceChange | null {
  const before = readFingerprint(paths, id);
  if (before.command !== fingerprint.command) return { id, action: "restart" };
  return before.config === fingerprint.config ? null : { id, action: "reload" };
}

/**
 * Returns the status of each auxiliary service, including its URL and, if it is stopped, any reason why it
 * cannot listen on its ports.
 */
export async function getAuxServiceStatuses(
  topology: Topology,
  paths: StatePaths,
  ports: AuxServicePortChecker,
  services: readonly { auxService: AuxService; process: NodeProcess; missing: string | null }[],
): Promise<AuxServiceStatus[]> {
  const stopped = services.flatMap(({ auxService, process, missing }) =>
    process.pid === null && missing === null ? [auxService] : [],
  );
  const blocked = await ports.findConflicts(stopped, performance.now());
  return services.map(({ auxService, process, missing }) => ({
    ...process,
    kind: auxService.kind,
    // A running service keeps the URL that it was started with, even if the configuration has changed.
    url:
      (process.pid === null ? null : readFingerprint(paths, auxService.id).url) ??
      getAuxServiceUrl(topology, auxService),
    unavailableReason: missing,
    portConflict: blocked.get(auxService.id) ?? null,
  }));
}

function readFingerprint(paths: StatePaths, id: NodeId): Partial<AuxServiceFingerprint> {
  return toPlainObject(readJson(getFingerprintFile(paths, id)));
}

function getFingerprintFile(paths: StatePaths, id: NodeId): string {
  return join(paths.run, `${id}.fingerprint`);
}
