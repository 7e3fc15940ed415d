import { join } from "node:path";
import { tryReadDir } from "../../../base/file-reads.ts";
import type { Topology } from "../../../config/topology.ts";
import { readJson } from "../../../state/state-files.ts";
import { recordCopySchema, type RecordCopy } from "./copy-decision.ts";

// The files of the host records, in the state directory:
//
//   records/NAME.json        this host's last write; any of its processes may replace it
//   records/NAME.inherited   a write that its own host has lost; only the agent replaces it
//   peers/HOST/records/      the agent's copy of that host's `records/`

export const RECORDS_DIR = "records";
export const PEERS_DIR = "peers";

/** A `+` stands for a slash in the record's name. */
const RECORD_FILE_PATTERN = /^(\w[\w.+@-]{0,199})\.(?:json|inherited)$/;

/** Returns the name of the record in a file, or null if no record can have that file name. */
export function parseRecordFileName(file: string): string | null {
  return RECORD_FILE_PATTERN.exec(file)?.[1]?.replaceAll("+", "/") ?? null;
}

/** Returns the paths of a record's files below the state directory, or below the copy of a peer's. */
export function getRecordFiles(hostDir: string, name: string): { written: string; inherited: string } {
  const base = join(hostDir, RECORDS_DIR, name.replaceAll("/", "+"));
  return { written: `${base}.json`, inherited: `${base}.inherited` };
}

/** Returns the directory with the copy of a peer's records and history. */
export function getPeerDir({ stateDir }: Topology, hostName: string): string {
  return join(stateDir, PEERS_DIR, hostName);
}

/** Lists the state directory and the copy of each peer's, including that of a removed one. */
export function listHostDirs(topology: Topology): string[] {
  const peers = tryReadDir(join(topology.stateDir, PEERS_DIR));
  return [topology.stateDir, ...peers.map((name) => getPeerDir(topology, name))];
}

/** Lists the paths at which this host may have a copy of a record. */
export function listRecordFiles(topology: Topology, name: string): string[] {
  return listHostDirs(topology).flatMap((dir) => Object.values(getRecordFiles(dir, name)));
}

/** Reads one copy. Returns null if it is missing or corrupt. */
export function readRecordCopy(file: string): RecordCopy | null {
  const content = readJson(file);
  return content == null ? null : (recordCopySchema.safeParse(content).data ?? null);
}

/** Reads the copies in these files, and skips the missing and corrupt ones. */
export function readRecordCopies(files: readonly string[]): RecordCopy[] {
  return files.flatMap((file) => readRecordCopy(file) ?? []);
}

/** Lists the names of the records below a folder that have a file in these directories, even if it is a deletion. */
export function listRecordNames(hostDirs: readonly string[], folder: string): string[] {
  const names = hostDirs
    .flatMap((dir) => tryReadDir(join(dir, RECORDS_DIR)))
    .flatMap((file) => parseRecordFileName(file) ?? []);
  return [...new Set(names.filter((name) => name.startsWith(`${folder}/`)))];
}
