import { hash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import * as z from "zod";
import type { Topology } from "../../../config/topology.ts";
import type { StateRecord } from "../../../state/cluster-store.ts";
import { readText, replaceJson } from "../../../state/state-files.ts";
import { getRecordFile, parseStateRecord } from "../../control-plane/file-store.ts";
import { clusterFilePathSchema } from "../cluster-state.ts";
import { createNextCopy, listCurrentValues, type RecordCopy } from "./copy-decision.ts";
import {
  getRecordFiles,
  listHostDirs,
  listRecordFiles,
  listRecordNames,
  readRecordCopies,
} from "./record-files.ts";
import { createLaterFormatError, STATE_FORMAT_VERSION } from "../../../state/state-format.ts";

// Reads and writes on this host's disk only. `RecordExchange` brings the other hosts' copies there.

/** Reads a host record from all copies that this host has. */
export function readHostRecord<T>(topology: Topology, record: StateRecord<T>): T | null {
  const files = listRecordFiles(topology, record.name).filter((file) => existsSync(file));
  const copies = readRecordCopies(files);
  const [file] = files;
  if (file === undefined) return null;
  // Every copy is corrupt. This throws unless the record can be rebuilt.
  if (copies.length === 0) return parseStateRecord(record, file, () => undefined);
  const format = Math.max(...copies.map((copy) => copy.format));
  if (format > STATE_FORMAT_VERSION && record.ifDamaged !== "rebuild")
    throw createLaterFormatError(`reading ${file}`, format);
  const values = listCurrentValues(copies).flatMap((value) => {
    const parsed = parseStateRecord(record, file, () => value);
    return parsed === null ? [] : [parsed];
  });
  return values.length === 0
    ? null
    : values.reduce((merged, other) => record.merge?.(merged, other) ?? merged);
}

/** Writes this host's copy of a host record, which replaces all copies that this host has. Null deletes the record. */
export function writeHostRecord(topology: Topology, name: string, value: unknown, synced: boolean): void {
  const files = listRecordFiles(topology, name);
  if (value === null && !files.some((file) => existsSync(file))) return;
  const copy = createNextCopy(readRecordCopies(files), topology.localHost ?? "", value);
  replaceJson(getRecordFiles(topology.stateDir, name).written, copy, synced);
}

/** Lists the host records in a folder that are not deleted, without the folder. Includes the corrupt ones. */
export function listHostRecords(topology: Topology, folder: string): string[] {
  const isDeleted = (name: string) => {
    const files = listRecordFiles(topology, name).filter((file) => existsSync(file));
    // Do not parse a large record for each observation. A deletion is small.
    const copies = files.some((file) => isSmallFile(file)) ? readRecordCopies(files) : [];
    return copies.length > 0 && listCurrentValues(copies).length === 0;
  };
  return listRecordNames(listHostDirs(topology), folder)
    .filter((name) => !isDeleted(name))
    .map((name) => name.slice(folder.length + 1));
}

const isSmallFile = (file: string) => (statSync(file, { throwIfNoEntry: false })?.size ?? 0) <= 4096;

const AMENDMENTS_FOLDER = "amendments";

/**
 * A supervisor's change to a cluster record, which is stored as a host record. It applies only while the cluster record
 * has the content with the hash `replaces`. A null content deletes the record.
 */
const amendmentSchema = z.object({ replaces: z.string(), content: z.string().nullable() });

/** Returns the amendments that would apply if the cluster record had this content, the preferred one first. */
function findAmendments(topology: Topology, name: string, content: string): (string | null)[] {
  const parse = (value: unknown) => amendmentSchema.safeParse(value).data;
  const isMatch = ({ value }: RecordCopy) => parse(value)?.replaces === hash("sha256", content);
  const copies = readRecordCopies(listRecordFiles(topology, `${AMENDMENTS_FOLDER}/${name}`));
  return listCurrentValues(copies.filter(isMatch)).map((value) => parse(value)?.content ?? null);
}

/** Returns the content of a cluster record's file after its amendment, or null if there is no such record. */
export function readAmendedContent(topology: Topology, name: string): string | null {
  const content = readText(getRecordFile(topology.stateDir, name));
  const [amended = content] = content === null ? [] : findAmendments(topology, name, content);
  return amended;
}

/** Amends a cluster record. Throws if that would create it, because such an amendment would apply again after a deletion. */
export function writeAmendment(topology: Topology, name: string, content: string | null): void {
  const replaced = readText(getRecordFile(topology.stateDir, name));
  if (replaced === null && content === null) return;
  if (replaced === null) throw new Error(`a repair cannot create the cluster record ${name}`);
  writeHostRecord(
    topology,
    `${AMENDMENTS_FOLDER}/${name}`,
    { replaces: hash("sha256", replaced), content },
    true,
  );
}

/** Returns the amended content of each cluster record that has an effective amendment, by its path in the state directory. */
export function listAmendedFiles(topology: Topology): Record<string, string | null> {
  const entries = listHostRecords(topology, AMENDMENTS_FOLDER).flatMap((name) => {
    if (!clusterFilePathSchema.safeParse(`${name}.json`).success) return [];
    const amended = readAmendedContent(topology, name);
    return amended === readText(getRecordFile(topology.stateDir, name))
      ? []
      : [[`${name}.json`, amended] as const];
  });
  return Object.fromEntries(entries);
}

/** Pads the new content of a cluster record if necessary, so that the amendment of an equal earlier content does not apply. */
export function avoidAmendments(topology: Topology, name: string, content: string): string {
  return findAmendments(topology, name, content).length === 0
    ? content
    : avoidAmendments(topology, name, `${content}\n`);
}
