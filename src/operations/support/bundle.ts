import { join } from "node:path";
import type { Context } from "../context.ts";
import { ArchiveFile } from "./archive-file.ts";
import { knownSecrets, type KnownSecrets } from "./known-secrets.ts";
import {
  bundledPart,
  bundleManifest,
  readmePart,
  type BundledPart,
  type BundleManifest,
} from "./manifest.ts";
import { bundleName, jsonPart, only, orLacking, joined, type Gathered, type Missing } from "./part.ts";
import { isShort, redactor } from "./redact.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { allNodes, type ResolvedTopology } from "../../topology/model.ts";
import { logNames } from "../logs/logs.ts";
import { examinedParts, pastParts, seenParts } from "./cluster-parts.ts";
import { logPart } from "./log-parts.ts";
import { certificatesPart, hostPart, versionsPart, stateParts } from "./machine-parts.ts";
import { liveConfiguration, nodeParts } from "./node-parts.ts";
import { renderedParts, resolvedPart, writtenPart } from "./topology-parts.ts";

/** The inputs of a support bundle, and where it is made. */
export interface BundleRequest {
  resolved: ResolvedTopology;
  /** Absolute path of the archive; null for the default name in `dir`. */
  output: string | null;
  dir: string;
  /** Wall clock ms: logs and history from then on; null for the end of each log and the whole history. */
  since: number | null;
  /** Of Vedette. */
  version: string;
  /** Why the secrets with which one gets in are not known; null when they are. */
  unread: string | null;
  env: NodeJS.ProcessEnv;
}

export interface Bundle {
  /** Absolute. */
  path: string;
  bytes: number;
  manifest: BundleManifest;
}

/**
 * Collects everything that helps to find a fault into one archive, without secrets and users' data.
 *
 * Whatever cannot be collected is noted in it. Throws only when the archive cannot be written or `signal` aborts: then
 * nothing is left of it.
 */
export async function supportBundle(
  ctx: Context,
  request: BundleRequest,
  signal: AbortSignal,
): Promise<Bundle> {
  const madeAt = ctx.clock.now();
  const folder = bundleName(ctx.topology.name, madeAt);
  const path = request.output ?? join(request.dir, `${folder}.tar.gz`);
  const archive = new ArchiveFile(path, folder, new Date(madeAt));
  try {
    const manifest = await fill(archive, ctx, request, signal, madeAt);
    signal.throwIfAborted();
    return { path, bytes: await archive.finish(), manifest };
  } catch (error) {
    await archive.discard();
    throw error;
  }
}

async function fill(
  archive: ArchiveFile,
  ctx: Context,
  request: BundleRequest,
  signal: AbortSignal,
  madeAt: number,
): Promise<BundleManifest> {
  const known = knownSecrets(ctx.topology, ctx.secrets, request.env);
  if (request.unread !== null) known.unread.push({ part: "passwords in use", why: request.unread });
  // Before anything is written: nodes may have passwords that are in no file any more.
  const { told, snapshot } = await firstLook(ctx, known, signal);
  const iso = (time: number) => new Date(time).toISOString();
  const since = request.since === null ? null : iso(request.since);
  const about = { cluster: ctx.topology.name, madeAt: iso(madeAt), since, vedette: request.version };
  const writer = new BundleWriter(archive, known);
  await writer.take(only(readmePart(about)));
  await writer.take(told);
  let doing = "";
  for (const { title, place, gather } of sections(ctx, request, snapshot)) {
    signal.throwIfAborted();
    if (title !== doing) ctx.report(title);
    doing = title;
    await writer.take(await orLacking(place, gather));
  }
  signal.throwIfAborted();
  return writer.finish(about);
}

/** The one way into the archive: everything is redacted. Of logs, one at a time is in memory. */
class BundleWriter {
  private readonly redact: ReturnType<typeof redactor>;
  private readonly parts: BundledPart[] = [];
  private readonly missing: Missing[] = [];

  constructor(
    private readonly archive: ArchiveFile,
    private readonly known: KnownSecrets,
  ) {
    this.redact = redactor(known.forms);
  }

  async take({ parts, missing }: Gathered): Promise<void> {
    for (const part of parts) {
      const { bytes, replaced } = this.redact(part.content);
      await this.archive.add(part.name, bytes);
      this.parts.push(bundledPart(part, bytes.length, replaced));
    }
    this.missing.push(...missing.map((each) => this.harmless(each)));
  }

  /** Writes what was written, last. */
  async finish(about: Parameters<typeof bundleManifest>[0]): Promise<BundleManifest> {
    const { kinds, values, unread } = this.known;
    const manifest = bundleManifest(about, this.parts, this.missing, {
      searched: kinds,
      short: values.filter(isShort).length,
      unread: unread.map((each) => this.harmless(each)),
    });
    const { name, content } = jsonPart("MANIFEST.json", "this", manifest);
    await this.archive.add(name, this.redact(content).bytes);
    return manifest;
  }

  /** Errors quote what they were about. */
  private harmless({ part, why }: Missing): Missing {
    return { part, why: this.redact(why).bytes.toString() };
  }
}

/** The nodes' answers. The passwords that they have and no file does are `known` afterwards. */
async function firstLook(
  ctx: Context,
  known: KnownSecrets,
  signal: AbortSignal,
): Promise<{ told: Gathered; snapshot: Snapshot }> {
  ctx.report("looking at the cluster");
  const { snapshot, ...seen } = await seenParts(ctx);
  signal.throwIfAborted();
  ctx.report("asking nodes and Sentinels");
  const nodes = allNodes(ctx.topology);
  const told = await Promise.all([
    ...nodes.map((node) => nodeParts(ctx, node, known)),
    ...nodes.map((node) => liveConfiguration(ctx, node, known)),
  ]);
  signal.throwIfAborted();
  return { told: joined([seen, ...told]), snapshot };
}

/** Some parts that are collected together; when that fails as a whole, `place` is what is missing. */
interface Section {
  title: string;
  place: string;
  gather: () => Promise<Gathered>;
}

/** Everything else, one after the other: of logs, one at a time is in memory. */
function sections(ctx: Context, request: BundleRequest, snapshot: Snapshot): Section[] {
  const { topology } = ctx;
  const { resolved, version } = request;
  const since = request.since ?? -Infinity;
  const section = (title: string, place: string, gather: Section["gather"]) => ({ title, place, gather });
  const rendered = async () => only(resolvedPart(resolved), ...(await renderedParts(resolved.topology)));
  return [
    section("looking closely", "doctor.json", () => examinedParts(ctx)),
    section("putting the history together", "history.json", () => pastParts(ctx, since)),
    section("rendering configurations", "topology/as-written.yaml", () => writtenPart(resolved.topology)),
    section("rendering configurations", "topology", rendered),
    section("looking at the machine", "host.json", () => hostPart(ctx, snapshot)),
    section("looking at the machine", "versions.json", () => versionsPart(ctx, version)),
    section("reading what is written down", "state", async () => stateParts(topology.stateDir)),
    ...(topology.security.tls === null
      ? []
      : [section("reading certificates", "certificates.json", async () => certificatesPart(ctx))]),
    ...logNames(topology).map((id) =>
      section("reading logs", `logs/${id}.log`, () => logPart(ctx, id, since)),
    ),
  ];
}

export function bundleJson({ path, bytes, manifest }: Bundle) {
  const { schema, cluster, ...rest } = manifest;
  return { schema, cluster, file: path, bytes, ...rest };
}
