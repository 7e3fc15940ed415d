import type { X509Certificate } from "node:crypto";
import { createRefusalError, describeError, UsageError } from "../../base/errors.ts";
import { advise, setting, toRemedy, toSuggestedAction, vedette } from "../../base/remedy.ts";
import { readUserBytes } from "../../base/user-files.ts";
import { findTrustAnchor, parseCertificates } from "../../certificates/certificate-chain.ts";
import { findPemFileProblem } from "../../certificates/pem-file.ts";
import { findKeyUsageProblem, getSubjectName } from "../../certificates/pem.ts";
import type { Address } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { readText } from "../../state/state-files.ts";
import { PreflightRefusal } from "../upgrade/preflight/preflight-refusal.ts";
import type { TlsPreflight } from "../upgrade/preflight/tls-report.ts";
import type { AdoptedSentinelsAndReplicas } from "./adoption-peers.ts";
import { getExternalTls } from "./external-master.ts";
import { adviseAddingCa, assessTlsAdoption, type ProbedServer } from "./tls-decision.ts";
import { detectTransport, probeTls } from "./tls-probe.ts";

/**
 * Reads the file of `--ca`, and returns only its certificates, in PEM format.
 * @throws {UsageError} if it has none
 */
export function readCaOption(file: string): string {
  const action = `reading --ca ${file}`;
  let bytes: Buffer;
  try {
    bytes = readUserBytes(file);
  } catch (cause) {
    const next = "name the PEM file that the old server has as its tls-ca-cert-file";
    throw new UsageError(`${action}: ${describeError(cause)}`, { cause, next });
  }
  const problem = findPemFileProblem("ca", file, bytes);
  if (problem !== null) throw new UsageError(`${action}: ${problem.reason}`, { next: problem.next });
  return toPem(parseCertificates(bytes.toString()));
}

/** The result of a TLS preflight that has passed. */
export interface VerifiedTls {
  report: TlsPreflight;
  /** The CAs of the old deployment other than the cluster's own, in PEM format. Null if there are none. */
  ca: string | null;
}

/**
 * Verifies the old servers' certificates and their trust in the cluster, before any of them receives a password. Changes
 * nothing.
 *
 * @param request `ca` is the content of `--ca`
 * @returns null if neither side uses TLS
 * @throws {VedetteError} a refusal that lists the problems of all servers
 */
export async function preflightTls(
  ctx: Context,
  server: Address,
  request: { peers: AdoptedSentinelsAndReplicas; ca?: string | null; accept?: readonly string[] },
  activity: string,
): Promise<VerifiedTls | null> {
  const { topology, secrets, runtime } = ctx;
  const { tls } = topology.security;
  const { peers, ca = null, accept = [] } = request;
  const targets = [
    { ...server, role: "master" as const },
    ...peers.replicas.map((each) => ({ ...each, role: "replica" as const })),
    ...peers.sentinels.map((each) => ({ ...each, role: "sentinel" as const })),
  ];
  if (tls === null || secrets.tls === null) {
    await assertPlaintextPorts(targets, ca !== null, activity);
    return null;
  }
  const { files } = secrets.tls;
  const [caFile = "", cert = "", key = ""] = [files.ca, files.cert, files.key].map(
    (file) => readText(file) ?? "",
  );
  const [[leaf], [root]] = [parseCertificates(cert), parseCertificates(findTrustAnchor(caFile, cert))];
  if (leaf === undefined || root === undefined)
    throw createRefusalError(
      `${activity}: the certificates of ${topology.name} are missing`,
      advise`run ${vedette`up`}`,
    );
  const [trusted, given] = [parseCertificates(caFile), parseCertificates(ca ?? "")];
  const canAddCa = runtime.certificates.setAdoptedCa !== undefined;
  if (!canAddCa && given.some((each) => !hasCertificate(trusted, each)))
    throw createRefusalError(
      `${activity}: --ca has a CA that the cluster does not trust, and Vedette does not change the cluster's CA file`,
      adviseAddingCa(tls),
    );
  // A node presents its certificate even if it is valid only for servers, so the probe does too.
  const options = { ...getExternalTls(ctx, ca), cert, key };
  const servers: ProbedServer[] = await Promise.all(
    targets.map(async (target) => ({ ...target, probe: await probeTls(target, options) })),
  );
  const usedRoots = servers.map(({ probe }) =>
    probe.kind === "tls" ? probe.certificate?.chain.at(-1)?.fingerprint : undefined,
  );
  const oldCas = [
    ...given,
    ...trusted.filter((each) => usedRoots.includes(each.fingerprint256) && !hasCertificate(given, each)),
  ].filter((each) => !hasCertificate([root], each));
  const assessment = assessTlsAdoption({
    topology,
    tls,
    servers,
    clusterCa: { name: getSubjectName(root), fingerprint: root.fingerprint256 },
    oldCas: oldCas.map(getSubjectName),
    canAddCa,
    allowsClientAuth: findKeyUsageProblem(leaf, ["clientAuth"]) === null,
    now: ctx.clock.now(),
  });
  const { report } = assessment;
  const blockers = assessment.blockers.filter(
    (each) => each.accept === null || !accept.includes(each.accept),
  );
  if (blockers.length === 0) return { report, ca: toPem(oldCas) || null };
  const unknown = { product: null, version: null, rdbVersion: null };
  throw new PreflightRefusal(activity, {
    source: unknown,
    target: unknown,
    rdbCompatible: null,
    settings: null,
    users: null,
    tls: report,
    rollback: { possible: "uncertain", reason: "the server was not inspected" },
    blockers: blockers.map(({ fix, ...blocker }) => ({
      ...blocker,
      fix: toSuggestedAction(fix).action,
      remedy: toRemedy(fix),
    })),
  });
}

/** Throws if a cluster without TLS could send a plaintext password to a TLS port. The first target is the master. */
async function assertPlaintextPorts(
  targets: readonly Address[],
  hasCa: boolean,
  activity: string,
): Promise<void> {
  const results = await Promise.all(targets.map(detectTransport));
  if (typeof results[0] === "object")
    throw createRefusalError(
      `${activity}: ${results[0].failure}`,
      "check that the server is running and reachable from this host",
    );
  const first = targets.find((_, index) => results[index] === "tls");
  if (first === undefined && !hasCa) return;
  const reason =
    first === undefined
      ? "--ca applies only to TLS"
      : `${first.host}:${first.port} accepts only TLS connections`;
  throw createRefusalError(
    `${activity}: ${reason}, but the cluster has TLS off`,
    advise`set ${setting("security.tls", "on")}, run ${vedette`restart --all-at-once`}, then retry`,
  );
}

function hasCertificate(list: readonly X509Certificate[], { raw }: X509Certificate): boolean {
  return list.some((each) => each.raw.equals(raw));
}

function toPem(certificates: readonly X509Certificate[]): string {
  return certificates.map((each) => each.toString()).join("");
}
