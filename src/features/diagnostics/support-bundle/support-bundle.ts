import { join } from "node:path";
import type { Context } from "../../../engine/context.ts";
import { ArchiveFile } from "./archive-file.ts";
import { collectSecretsToRedact, type SecretsToRedact } from "./known-secrets.ts";
import {
  createBundleManifestEntry,
  createBundleManifest,
  createBundleReadme,
  type BundleManifestEntry,
  type SupportBundleManifest,
} from "./bundle-manifest.ts";
import {
  formatBundleName,
  createJsonBundleFile,
  toCollectedBundleFiles,
  toMissingBundleFileResult,
  collectOrReportMissing,
  mergeCollectedBundleFiles,
  type CollectedBundleFiles,
  type MissingSupportBundleFile,
} from "./bundle-file.ts";
import { isShortSecret, createRedactor } from "./redact.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { ResolvedTopology } from "../../../config/topology.ts";
import { listLogSources, type LogSource } from "../../../runtimes/shared/logs/log-sources.ts";
import { collectClusterHostFiles } from "./collect-cluster-hosts.ts";
import { collectDoctorFiles, collectHistoryFile, collectStatusFiles } from "./collect-cluster.ts";
import { listExpectedNodes } from "../../../cluster/expectations.ts";
import { collectLogFile } from "./collect-logs.ts";
import {
  collectCertificatesFile,
  collectHostDiagnosticsFile,
  collectVersionsFile,
  collectStateFiles,
} from "./collect-host.ts";
import { collectLiveConfigFile, collectNodeDiagnosticFiles } from "./collect-nodes.ts";
import {
  collectRenderedConfigFiles,
  createResolvedTopologyFile,
  collectTopologyFile,
} from "./collect-config.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";

/** The inputs and the output location of a support bundle. */
export interface SupportBundleRequest {
  resolved: ResolvedTopology;
  /** The absolute path of the archive, or null to use the default name in `dir`. */
  output: string | null;
  dir: string;
  /**
   * Includes logs and history from this time on (wall-clock ms). Null includes the tail of each log and the
   * entire history.
   */
  since: number | null;
  /** The Vedette version. */
  version: string;
  /** The reason why the cluster's credentials could not be read, or null if they were read. */
  secretsError: string | null;
  env: NodeJS.ProcessEnv;
}

export interface SupportBundle {
  /** The absolute path of the archive. */
  path: string;
  bytes: number;
  manifest: SupportBundleManifest;
}

/**
 * Collects diagnostic data into one archive, without secrets or user data.
 *
 * Anything that cannot be collected is listed in the manifest.
 * @throws only if the archive cannot be written or `signal` aborts; the partial archive is then removed
 */
export async function createSupportBundle(
  ctx: Context,
  request: SupportBundleRequest,
  signal: AbortSignal,
): Promise<SupportBundle> {
  const createdAt = ctx.clock.now();
  const folder = formatBundleName(ctx.topology.name, createdAt);
  const path = request.output ?? join(request.dir, `${folder}.tar.gz`);
  const archive = new ArchiveFile(path, folder, new Date(createdAt));
  try {
    const manifest = await writeBundleContents(archive, ctx, request, signal, createdAt);
    signal.throwIfAborted();
    return { path, bytes: await archive.finish(), manifest };
  } catch (error) {
    await archive.discard();
    throw error;
  }
}

async function writeBundleContents(
  archive: ArchiveFile,
  ctx: Context,
  request: SupportBundleRequest,
  signal: AbortSignal,
  createdAt: number,
): Promise<SupportBundleManifest> {
  const secrets = collectSecretsToRedact(ctx.topology, ctx.secrets, request.env);
  if (request.secretsError !== null)
    secrets.unreadable.push({ path: "passwords in use", reason: request.secretsError });
  // Query the nodes before writing anything: they may have passwords that are no longer in any file, and
  // those must be redacted too.
  const { collected, snapshot } = await collectFromNodes(ctx, secrets, signal);
  const toIsoString = (time: number) => new Date(time).toISOString();
  const since = request.since === null ? null : toIsoString(request.since);
  const metadata = {
    cluster: ctx.topology.name,
    createdAt: toIsoString(createdAt),
    since,
    vedette: request.version,
  };
  const writer = new BundleWriter(archive, secrets);
  await writer.write(toCollectedBundleFiles(createBundleReadme(metadata)));
  await writer.write(collected);
  let currentTitle = "";
  for (const { title, path, collect } of listBundleSections(ctx, request, snapshot)) {
    signal.throwIfAborted();
    if (title !== currentTitle) ctx.report(title);
    currentTitle = title;
    await writer.write(await collectOrReportMissing(path, collect));
  }
  signal.throwIfAborted();
  return writer.finish(metadata);
}

/**
 * Writes files to the support bundle. All content goes through this class, which redacts it. Only one log is
 * held in memory at a time.
 */
class BundleWriter {
  private readonly redact: ReturnType<typeof createRedactor>;
  private readonly parts: BundleManifestEntry[] = [];
  private readonly missing: MissingSupportBundleFile[] = [];

  constructor(
    private readonly archive: ArchiveFile,
    private readonly secrets: SecretsToRedact,
  ) {
    this.redact = createRedactor(secrets.encodedValues);
  }

  async write({ files, missing }: CollectedBundleFiles): Promise<void> {
    for (const part of files) {
      const { bytes, replaced } = this.redact(part.content);
      await this.archive.add(part.name, bytes);
      this.parts.push(createBundleManifestEntry(part, bytes.length, replaced));
    }
    this.missing.push(...missing.map((entry) => this.redactReason(entry)));
  }

  /** Writes `MANIFEST.json`, which must be the last file, and returns the manifest. */
  async finish(metadata: Parameters<typeof createBundleManifest>[0]): Promise<SupportBundleManifest> {
    const { kinds, values, unreadable } = this.secrets;
    const manifest = createBundleManifest(metadata, this.parts, this.missing, {
      searched: kinds,
      shortSecrets: values.filter(isShortSecret).length,
      unreadable: unreadable.map((entry) => this.redactReason(entry)),
    });
    const { name, content } = createJsonBundleFile("MANIFEST.json", "this manifest", manifest);
    await this.archive.add(name, this.redact(content).bytes);
    return manifest;
  }

  /** Redacts the reason for a missing file, because error messages can quote secrets. */
  private redactReason({ path, reason }: MissingSupportBundleFile): MissingSupportBundleFile {
    return { path, reason: this.redact(reason).bytes.toString() };
  }
}

/**
 * Observes the cluster and queries every node and agent. Adds the passwords that they report to the known secrets.
 */
async function collectFromNodes(
  ctx: Context,
  secrets: SecretsToRedact,
  signal: AbortSignal,
): Promise<{ collected: CollectedBundleFiles; snapshot: Snapshot }> {
  ctx.report("collecting the cluster status");
  const { snapshot, ...statusFiles } = await collectStatusFiles(ctx);
  signal.throwIfAborted();
  ctx.report("querying nodes and Sentinels");
  const nodes = listExpectedNodes(ctx.topology, snapshot);
  const nodeFiles = await Promise.all([
    ...nodes.map((node) => collectNodeDiagnosticFiles(ctx, node, secrets)),
    ...nodes.map((node) => collectLiveConfigFile(ctx, node, secrets)),
  ]);
  signal.throwIfAborted();
  const hostFiles = await collectClusterHostFiles(ctx, snapshot, secrets);
  return { collected: mergeCollectedBundleFiles([statusFiles, ...nodeFiles, hostFiles]), snapshot };
}

/**
 * A group of bundle files that are collected together. If the collection throws, `BundleSection.path` is
 * reported as missing.
 */
interface BundleSection {
  title: string;
  path: string;
  collect: () => Promise<CollectedBundleFiles>;
}

/**
 * Returns the bundle sections that follow the node queries. They are collected sequentially, so only one log
 * is in memory at a time.
 */
function listBundleSections(
  ctx: Context,
  request: SupportBundleRequest,
  snapshot: Snapshot,
): BundleSection[] {
  const { topology } = ctx;
  const { resolved, version } = request;
  const since = request.since ?? -Infinity;
  const createSection = (title: string, path: string, collect: BundleSection["collect"]) => ({
    title,
    path,
    collect,
  });
  const collectRendered = async () =>
    toCollectedBundleFiles(
      createResolvedTopologyFile(resolved),
      ...(await collectRenderedConfigFiles(resolved.topology)),
    );
  // With `hosts`, the agents have already collected these files for every host.
  const createLocalSections = (...args: Parameters<typeof createSection>) =>
    RUNTIME_TRAITS[topology.runtime].hasHostAgents ? [] : [createSection(...args)];
  const collectLog = async ({ id, hostName = "" }: LogSource) => {
    const reason = snapshot.unreachableHosts?.get(hostName);
    return reason === undefined
      ? collectLogFile(ctx, id, since)
      : toMissingBundleFileResult(`logs/${id}.log`, reason);
  };
  return [
    createSection("collecting diagnostics", "doctor.json", () => collectDoctorFiles(ctx)),
    createSection("reading the history", "history.json", () => collectHistoryFile(ctx, since)),
    createSection("rendering configuration files", "topology/as-written.yaml", () =>
      collectTopologyFile(resolved.topology),
    ),
    createSection("rendering configuration files", "topology", collectRendered),
    ...createLocalSections("collecting host information", "host.json", () =>
      collectHostDiagnosticsFile(ctx, snapshot),
    ),
    createSection("collecting host information", "versions.json", () => collectVersionsFile(ctx, version)),
    ...createLocalSections("reading state records", "state", async () =>
      collectStateFiles(topology.stateDir),
    ),
    ...(topology.security.tls === null
      ? []
      : [
          createSection("reading certificates", "certificates.json", async () =>
            collectCertificatesFile(ctx),
          ),
        ]),
    ...listLogSources(topology).map((source) =>
      createSection("reading logs", `logs/${source.id}.log`, () => collectLog(source)),
    ),
  ];
}

/** The output of `vedette support-bundle --json`. */
export interface SupportBundleJson extends SupportBundleManifest {
  /** The absolute path of the archive. */
  file: string;
  /** The size of the archive. */
  bytes: number;
}

/** Converts a support bundle to the output of `vedette support-bundle --json`. */
export function toSupportBundleJson({ path, bytes, manifest }: SupportBundle): SupportBundleJson {
  const { schema, cluster, ...rest } = manifest;
  return { schema, cluster, file: path, bytes, ...rest };
}
