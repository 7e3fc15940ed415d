import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { getChainExpiry, type CertificateChain } from "../../certificates/certificate-expiry.ts";
import type { CertificateStatus } from "../../runtimes/runtime.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { planCertificateRenewal, listSecretConsumers } from "./plan-secret-rotation.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Operation } from "../../engine/operation.ts";
import { checkRootCa } from "../../cluster/checks/certificate-checks.ts";
import { createSnapshotWithTopology, listUnavailableNodes } from "../../cluster/cluster-view.ts";
import { CERTIFICATE_RENEWAL_RECORD } from "../../state/state-records.ts";
import { assertHostsAvailable } from "../../engine/preconditions.ts";
import { assertCertificateKeepsAddresses } from "./certificate-coverage.ts";

/** A certificate stored on this host, and the certificate that its node currently serves. */
export interface CertificateReport extends CertificateStatus {
  /**
   * The chain of each responding node or Sentinel that should serve this file. All of them share a supplied
   * certificate.
   */
  servedChains: CertificateChain[];
  /** The earliest expiry in `servedChains` (Unix ms), or null if it is empty. */
  servedUntil: number | null;
}

/**
 * Returns the stored certificates, each with the expiry of the one that its node serves.
 * @throws {UsageError} if the cluster does not use TLS
 */
export async function buildCertificateReports(ctx: Context): Promise<CertificateReport[]> {
  const certificates = requireTls(ctx, "showing certificates");
  const { nodes, sentinels } = await observeCluster(ctx);
  const isShared = ctx.topology.security.tls?.providedFiles != null;
  return certificates.map((each) => {
    const servedChains = [...nodes, ...sentinels]
      .filter(({ node }) => node === each.owner || (isShared && each.owner !== "ca"))
      .flatMap(({ certificateChain }) => (certificateChain === null ? [] : [certificateChain]));
    const servedUntil = servedChains.length === 0 ? null : getChainExpiry(servedChains.flat());
    return { ...each, servedChains, servedUntil };
  });
}

/**
 * Checks the preconditions of a certificate renewal and returns its steps. Throws, without changing the
 * cluster, if one fails.
 */
async function prepareRenewalSteps(ctx: Context): Promise<Step[]> {
  const action = `renewing the certificates of ${ctx.topology.name}`;
  requireTls(ctx, action);
  await assertHostsAvailable(ctx, action, "all");
  const snapshot = await observeCluster(ctx);
  const rootCa = checkRootCa(createSnapshotWithTopology(ctx.topology, snapshot))?.finding;
  if (rootCa !== undefined) throw new VedetteError(`${action}: ${rootCa.message}`, { next: rootCa.remedy });
  assertCertificateKeepsAddresses(ctx, snapshot, action);
  const unreachable = listUnavailableNodes(snapshot);
  // With a node down, the cluster could not be confirmed as settled after each Sentinel restart.
  if (unreachable.length > 0)
    throw new VedetteError(
      `${action}: ${unreachable.join(", ")} ${unreachable.length === 1 ? "is" : "are"} not responding`,
      {
        next: advise`run ${vedette`up`} to start the nodes and replace expired certificates, then run ${vedette`certs renew`} again`,
      },
    );
  // A renewal makes a node reload its current certificate path, so it would ignore a new path.
  const pending = await Promise.all(
    ctx.topology.redis.nodes.map(({ id }) => ctx.runtime.config.getPendingChanges(id)),
  );
  if (pending.flat().some(({ name }) => name === "tls-cert-file"))
    throw new VedetteError(
      `${action}: the nodes still use other certificate files than the configuration names`,
      {
        next: advise`run ${vedette`up`}, which applies the new paths or says which restart they need`,
      },
    );
  const { auxServices } = ctx.runtime;
  return planCertificateRenewal(ctx.topology, snapshot, {
    auxServices:
      auxServices === null
        ? []
        : listSecretConsumers(await auxServices.inspect(), (kind) => auxServices.getRenewalAction(kind)),
    supervisor: snapshot.supervisor.pid !== null,
  });
}

/** Renews all certificates of the cluster without downtime. */
export const renewCertificatesOperation: Operation<null, { steps: Step[] }, { state: "renewed" }> = {
  propose: async (ctx) => ({ plan: { steps: await prepareRenewalSteps(ctx) }, question: null }),
  run: async (ctx) => {
    // This can take minutes, during which the lease would keep the supervisor from acting.
    await ctx.runtime.certificates.awaitDistribution?.(ctx.report);
    await withLease(ctx, "certs renew", "change", async (lease) => {
      await runSteps(ctx, "certs renew", lease, await prepareRenewalSteps(ctx));
      await ctx.runtime.store.update(CERTIFICATE_RENEWAL_RECORD, (last) => last && { ...last, error: null });
    });
    return { state: "renewed" };
  },
};

function requireTls({ runtime, topology }: Context, action: string): CertificateStatus[] {
  const certificates = runtime.certificates.read();
  if (certificates !== null) return certificates;
  throw new UsageError(`${action}: cluster ${topology.name} does not use TLS`, {
    next: advise`set ${setting("security", "on")} in ${CONFIG_FILE}`,
  });
}
