import { UsageError, VedetteError } from "../../errors.ts";
import type { CertificateStatus } from "../../runtimes/runtime.ts";
import { withLease, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { planCertificateRenewal, listSecretConsumers } from "../plans/plan-secrets.ts";
import { runSteps } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import type { Operation } from "../verb.ts";
import { listUnavailableNodes } from "../../cluster/view.ts";

/** A certificate of this machine, and what its node shows to those who connect. */
export interface CertificateReport extends CertificateStatus {
  /** Until when the one is valid that the node shows: wall clock ms; null for who is no server, or does not answer. */
  servedUntil: number | null;
}

/** @throws UsageError for a cluster without TLS */
export async function buildCertificateReports(ctx: Context): Promise<CertificateReport[]> {
  const certificates = requireTls(ctx, "showing certificates");
  const { nodes, sentinels } = await observeCluster(ctx);
  const servedUntilByNode = new Map(
    [...nodes, ...sentinels].map((each) => [each.node, each.certificateUntil]),
  );
  return certificates.map((each) => ({ ...each, servedUntil: servedUntilByNode.get(each.who) ?? null }));
}

/** The steps that renewing would take now. Throws when something stands in the way; nothing was touched then. */
async function prepareRenewalSteps(ctx: Context): Promise<Step[]> {
  const action = `renewing the certificates of ${ctx.topology.name}`;
  requireTls(ctx, action);
  const snapshot = await observeCluster(ctx);
  const unreachable = listUnavailableNodes(snapshot);
  // With one away the others could not be seen to agree again after the restart of each Sentinel.
  if (unreachable.length > 0)
    throw new VedetteError(
      `${action}: ${unreachable.join(", ")} ${unreachable.length === 1 ? "does" : "do"} not answer`,
      {
        next: "vedette up brings them back, and makes new ones where they have run out; then renew the others",
      },
    );
  const { companions: auxServices } = ctx.runtime;
  return planCertificateRenewal(ctx.topology, snapshot, {
    auxServices: listSecretConsumers(await auxServices.inspect(), (kind) =>
      auxServices.getRenewalAction(kind),
    ),
    supervisor: snapshot.steward.running,
  });
}

export const renewCertificatesOperation: Operation<null, { steps: Step[] }, { state: "renewed" }> = {
  propose: async (ctx, _, isShown) => ({
    plan: { steps: isShown ? await prepareRenewalSteps(ctx) : [] },
    question: null,
  }),
  run: async (ctx) => {
    await withLease(ctx, "certs renew", "change", async (lease) => {
      await runSteps(ctx, "certs renew", lease, await prepareRenewalSteps(ctx));
    });
    return { state: "renewed" };
  },
};

function requireTls({ runtime, topology }: Context, action: string): CertificateStatus[] {
  const certificates = runtime.readCertificates();
  if (certificates !== null) return certificates;
  throw new UsageError(`${action}: cluster ${topology.name} speaks no TLS`, {
    next: "set security: on in vedette.yaml",
  });
}
