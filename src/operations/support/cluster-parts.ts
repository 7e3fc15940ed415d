import { diagnose } from "../../cluster/doctor/diagnose.ts";
import { productionChecklist } from "../../cluster/doctor/production.ts";
import { isHealthy } from "../../cluster/finding.ts";
import { findings } from "../../cluster/findings.ts";
import { healthChecks } from "../../cluster/health.ts";
import { observe } from "../../cluster/observe.ts";
import type { RuntimeFacts, Snapshot } from "../../cluster/snapshot.ts";
import { statusJson } from "../../cluster/status-json.ts";
import { explain } from "../../errors.ts";
import { ASK_DEADLINE_MS, type Context } from "../context.ts";
import { look } from "../look.ts";
import { examine } from "../examine/examine.ts";
import { isMove } from "../history/failover-sources.ts";
import { happenings, historyJson } from "../history/happenings.ts";
import { lastTried } from "../history/last-tried.ts";
import { readFailovers } from "../history/read-failovers.ts";
import { sentence } from "../steps.ts";
import { jsonPart, only, type Gathered, type Missing } from "./part.ts";
import { withoutUsersData } from "./users-data.ts";

/** The cluster as a whole: what is seen, what is to be thought of it, and what happened. */

const NOTHING_KNOWN: RuntimeFacts = {
  processes: [],
  companions: [],
  steward: { running: false, pid: null, startedAt: null },
  operation: null,
  pause: null,
};

/** A look at the cluster that comes to something even where its processes cannot be looked at. */
async function lookAnyway(ctx: Context): Promise<{ snapshot: Snapshot; missing: Missing[] }> {
  try {
    return { snapshot: await look(ctx), missing: [] };
  } catch (error) {
    const { topology, access, clock } = ctx;
    const snapshot = await observe(topology, NOTHING_KNOWN, { access, clock, deadlineMs: ASK_DEADLINE_MS });
    const why = `nodes were asked, their processes could not be looked at: ${explain(error)}`;
    return { snapshot, missing: [{ part: "status.json: processes, companions and the steward", why }] };
  }
}

export async function seenParts(ctx: Context): Promise<Gathered & { snapshot: Snapshot }> {
  const { topology } = ctx;
  const { snapshot, missing } = await lookAnyway(ctx);
  const found = findings(topology, snapshot);
  const status = statusJson(topology, snapshot, found);
  const checks = healthChecks(topology, snapshot, found);
  const health = { schema: 1, cluster: topology.name, healthy: isHealthy(found), checks, findings: found };
  const parts = [
    jsonPart("status.json", "the cluster's state, as `vedette status --json`", status),
    jsonPart("snapshot.json", "the cluster's state, in full", snapshot),
    jsonPart("findings.json", "findings, and checks as `vedette health --json`", health),
  ];
  return { parts, missing, snapshot };
}

/** The findings of `vedette doctor`, and whether the cluster is fit for production. */
export async function examinedParts(ctx: Context): Promise<Gathered> {
  const { topology } = ctx;
  const { snapshot, examination: seen } = await examine(ctx);
  const examination = withoutUsersData(seen, topology);
  const found = diagnose(topology, snapshot, examination).map(({ remedy, ...rest }) => ({
    ...rest,
    fix: remedy === null ? null : sentence(remedy),
  }));
  const items = productionChecklist({
    topology,
    snapshot,
    examination,
    tried: await lastTried(ctx.runtime.store),
  });
  const of = { schema: 1, cluster: topology.name };
  return only(
    jsonPart("doctor.json", "findings of a closer look, as `vedette doctor`", { ...of, findings: found }),
    jsonPart("production.json", "the checklist, as `vedette doctor --production`", { ...of, items }),
  );
}

const MOST_EVENTS = 5_000;

/** Past events, as `vedette history --json`. Without logs, failovers are told by the history alone. */
export async function pastParts(ctx: Context, since: number): Promise<Gathered> {
  const events = await ctx.runtime.store.history();
  const told = await readFailovers(ctx, events, since).then(
    (failovers) => ({ failovers, others: events.filter((event) => !isMove(event)), missing: [] }),
    (error: unknown) => {
      const part = "history.json: failovers, put together from logs";
      return { failovers: [], others: events, missing: [{ part, why: explain(error) }] };
    },
  );
  const all = happenings(told.failovers, told.others, since);
  const part = {
    name: "history.json",
    what: "past events, as `vedette history --json`",
    content: `${historyJson(ctx.topology.name, all.slice(-MOST_EVENTS))}\n`,
    ...(all.length > MOST_EVENTS && { cut: `the last ${MOST_EVENTS} of ${all.length}` }),
  };
  return { parts: [part], missing: told.missing };
}
