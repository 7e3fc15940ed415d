import type { Snapshot } from "../../cluster/snapshot.ts";
import { allNodes, type ResolvedTopology } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { logNames } from "../logs/logs.ts";
import { examinedParts, pastParts, seenParts } from "./cluster-parts.ts";
import type { KnownSecrets } from "./known-secrets.ts";
import { logPart } from "./log-parts.ts";
import { certificatesPart, hostPart, versionsPart } from "./machine-parts.ts";
import { liveConfiguration, nodeParts } from "./node-parts.ts";
import { joined, only, type Gathered } from "./part.ts";
import { stateParts } from "./state-parts.ts";
import { renderedParts, resolvedPart, writtenPart } from "./topology-parts.ts";

/** What a support bundle is made of, and where. */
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

/** What nodes say. The passwords that they have and no file does are `known` afterwards. */
export async function firstLook(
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
export function sections(ctx: Context, request: BundleRequest, snapshot: Snapshot): Section[] {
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
