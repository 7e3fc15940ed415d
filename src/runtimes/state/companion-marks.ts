import { createHash } from "node:crypto";
import { join } from "node:path";
import { getAuxServiceUrl, type AuxService } from "../../topology/companions.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { AuxServiceChange } from "../companion-host.ts";
import { readJson, replaceJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import type { AuxServicePortChecker } from "./companion-ports.ts";
import type { NodeProcess, AuxServiceStatus } from "../../cluster/snapshot.ts";
import { toPlainObject } from "../file-reads.ts";

/** The settings that a companion was started with: when one of them differs, it has to be told. */
export interface AuxServiceFingerprint {
  /** Its command line, or its container's definition. */
  command: string;
  /** The files that it reads again when told to. */
  config: string;
  /** Where it has been reached since. */
  url: string;
}

export function computeAuxServiceFingerprint(
  url: string,
  command: unknown,
  config: readonly string[],
): AuxServiceFingerprint {
  const hash = (value: unknown) =>
    createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 16);
  return { command: hash(command), config: hash(config), url };
}

export function saveAuxServiceFingerprint(
  paths: StatePaths,
  id: NodeId,
  fingerprint: AuxServiceFingerprint,
): void {
  replaceJson(getFingerprintFile(paths, id), fingerprint);
}

/** It was told to read its files, and goes on as it was started otherwise. */
export function recordAuxServiceReload(paths: StatePaths, id: NodeId, config: string): void {
  replaceJson(getFingerprintFile(paths, id), { ...readFingerprint(paths, id), config });
}

/** The action needed for a running companion that is to be as `mark` says. */
export function getAuxServiceChange(
  paths: StatePaths,
  id: NodeId,
  fingerprint: AuxServiceFingerprint,
): AuxServiceChange | null {
  const before = readFingerprint(paths, id);
  if (before.command !== fingerprint.command) return { id, how: "restart" };
  return before.config === fingerprint.config ? null : { id, how: "reload" };
}

/** Companions as a look tells of them: with where they are reached, and what keeps those that could be started from listening. */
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
    // A companion that runs may still be where the topology had it when it was started.
    url:
      (process.pid === null ? null : readFingerprint(paths, auxService.id).url) ??
      getAuxServiceUrl(topology, auxService),
    missing,
    blocked: blocked.get(auxService.id) ?? null,
  }));
}

function readFingerprint(paths: StatePaths, id: NodeId): Partial<AuxServiceFingerprint> {
  return toPlainObject(readJson(getFingerprintFile(paths, id)));
}

function getFingerprintFile(paths: StatePaths, id: NodeId): string {
  return join(paths.run, `${id}.started-as`);
}
