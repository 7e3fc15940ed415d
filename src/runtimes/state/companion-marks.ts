import { createHash } from "node:crypto";
import { join } from "node:path";
import { urlOf, type Companion } from "../../topology/companions.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { CompanionChange } from "../companion-host.ts";
import { readJson, replaceJson } from "./files.ts";
import type { StatePaths } from "./paths.ts";
import type { CompanionPorts } from "./companion-ports.ts";
import type { NodeProcess, CompanionSeen } from "../../cluster/snapshot.ts";
import { fieldsOf } from "../file-reads.ts";

/** The settings that a companion was started with: when one of them differs, it has to be told. */
export interface CompanionMark {
  /** Its command line, or its container's definition. */
  command: string;
  /** The files that it reads again when told to. */
  config: string;
  /** Where it has been reached since. */
  url: string;
}

export function markOf(url: string, command: unknown, config: readonly string[]): CompanionMark {
  const hash = (value: unknown) =>
    createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 16);
  return { command: hash(command), config: hash(config), url };
}

export function noteMark(paths: StatePaths, id: NodeId, mark: CompanionMark): void {
  replaceJson(markFile(paths, id), mark);
}

/** It was told to read its files, and goes on as it was started otherwise. */
export function noteReload(paths: StatePaths, id: NodeId, config: string): void {
  replaceJson(markFile(paths, id), { ...noted(paths, id), config });
}

/** The action needed for a running companion that is to be as `mark` says. */
export function changeOf(paths: StatePaths, id: NodeId, mark: CompanionMark): CompanionChange | null {
  const before = noted(paths, id);
  if (before.command !== mark.command) return { id, how: "restart" };
  return before.config === mark.config ? null : { id, how: "reload" };
}

/** Companions as a look tells of them: with where they are reached, and what keeps those that could be started from listening. */
export async function companionsSeen(
  topology: Topology,
  paths: StatePaths,
  ports: CompanionPorts,
  found: readonly { companion: Companion; process: NodeProcess; missing: string | null }[],
): Promise<CompanionSeen[]> {
  const stopped = found.flatMap(({ companion, process, missing }) =>
    process.pid === null && missing === null ? [companion] : [],
  );
  const blocked = await ports.blocked(stopped, performance.now());
  return found.map(({ companion, process, missing }) => ({
    ...process,
    kind: companion.kind,
    // A companion that runs may still be where the topology had it when it was started.
    url: (process.pid === null ? null : noted(paths, companion.id).url) ?? urlOf(topology, companion),
    missing,
    blocked: blocked.get(companion.id) ?? null,
  }));
}

function noted(paths: StatePaths, id: NodeId): Partial<CompanionMark> {
  return fieldsOf(readJson(markFile(paths, id)));
}

function markFile(paths: StatePaths, id: NodeId): string {
  return join(paths.run, `${id}.started-as`);
}
