import { UsageError, VedetteError } from "../../errors.ts";
import type { CertificateSeen } from "../../runtimes/runtime.ts";
import { underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import { planRenew, secretReaders } from "../plans/plan-secrets.ts";
import { run } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import type { Verb } from "../verb.ts";
import { silentNodes } from "../../cluster/view.ts";

/** A certificate of this machine, and what its node shows to those who connect. */
export interface CertificateReport extends CertificateSeen {
  /** Until when the one is valid that the node shows: wall clock ms; null for who is no server, or does not answer. */
  shownUntil: number | null;
}

/** @throws UsageError for a cluster without TLS */
export async function certificateReports(ctx: Context): Promise<CertificateReport[]> {
  const seen = requireTls(ctx, "showing certificates");
  const { nodes, sentinels } = await look(ctx);
  const shown = new Map([...nodes, ...sentinels].map((each) => [each.node, each.certificateUntil]));
  return seen.map((each) => ({ ...each, shownUntil: shown.get(each.who) ?? null }));
}

/** The steps that renewing would take now. Throws when something stands in the way; nothing was touched then. */
async function stepsRenew(ctx: Context): Promise<Step[]> {
  const doing = `renewing the certificates of ${ctx.topology.name}`;
  requireTls(ctx, doing);
  const snapshot = await look(ctx);
  const silent = silentNodes(snapshot);
  // With one away the others could not be seen to agree again after the restart of each Sentinel.
  if (silent.length > 0)
    throw new VedetteError(
      `${doing}: ${silent.join(", ")} ${silent.length === 1 ? "does" : "do"} not answer`,
      {
        next: "vedette up brings them back, and makes new ones where they have run out; then renew the others",
      },
    );
  const { companions } = ctx.runtime;
  return planRenew(ctx.topology, snapshot, {
    companions: secretReaders(await companions.inspect(), (kind) => companions.renewal(kind)),
    steward: snapshot.steward.running,
  });
}

export const renewVerb: Verb<null, { steps: Step[] }, { state: "renewed" }> = {
  propose: async (ctx, _, isShown) => ({
    plan: { steps: isShown ? await stepsRenew(ctx) : [] },
    question: null,
  }),
  run: async (ctx) => {
    await underLease(ctx, "certs renew", "change", async (lease) => {
      await run(ctx, "certs renew", lease, await stepsRenew(ctx));
    });
    return { state: "renewed" };
  },
};

function requireTls({ runtime, topology }: Context, doing: string): CertificateSeen[] {
  const seen = runtime.certificates();
  if (seen !== null) return seen;
  throw new UsageError(`${doing}: cluster ${topology.name} speaks no TLS`, {
    next: "set security: on in vedette.yaml",
  });
}
