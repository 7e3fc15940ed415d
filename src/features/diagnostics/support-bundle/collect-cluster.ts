import { diagnoseCluster } from "../doctor/diagnose.ts";
import { evaluateProductionChecklist } from "../doctor/production-checklist.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { buildHealthChecks } from "../status/health-checks.ts";
import { collectSnapshot } from "../../../cluster/status/collect-snapshot.ts";
import type { ProcessAndStoredState, Snapshot } from "../../../cluster/snapshot.ts";
import { toStatusJson } from "../../../cluster/status/status-json.ts";
import { probeAvailability } from "../../../engine/probe-availability.ts";
import { describeError } from "../../../base/errors.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { collectDiagnostics } from "../doctor/collect/collect-diagnostics.ts";
import { isMasterChange } from "../../history/failover-correlation.ts";
import { mergeHistoryEntries, formatHistoryJson } from "../../history/history-entries.ts";
import { findLastFailoverTestTime } from "../doctor/last-verified.ts";
import { readFailovers } from "../../history/read-failovers.ts";
import { describeStep } from "../../../engine/steps.ts";
import {
  createJsonBundleFile,
  toCollectedBundleFiles,
  type CollectedBundleFiles,
  type MissingSupportBundleFile,
} from "./bundle-file.ts";
import { redactDiagnostics } from "./redact-user-data.ts";

/** Collects cluster-wide data for the support bundle: status, findings and history. */

const EMPTY_RUNTIME_FACTS: ProcessAndStoredState = {
  processes: [],
  auxServices: [],
  supervisor: { running: false, pid: null, startedAt: null },
  operation: null,
  pause: null,
};

/**
 * Observes the cluster. If its processes cannot be inspected, falls back to querying only the nodes and
 * reports what is missing.
 */
async function observeWithFallback(
  ctx: Context,
): Promise<{ snapshot: Snapshot; missing: MissingSupportBundleFile[] }> {
  try {
    return { snapshot: await observeCluster(ctx), missing: [] };
  } catch (error) {
    const { topology, access, clock } = ctx;
    const snapshot = await collectSnapshot(topology, EMPTY_RUNTIME_FACTS, {
      access,
      clock,
      timeoutMs: QUERY_TIMEOUT_MS,
    });
    const reason = `the nodes were queried, but their processes could not be inspected: ${describeError(error)}`;
    return {
      snapshot,
      missing: [{ path: "status.json: processes, auxiliary services and the supervisor", reason }],
    };
  }
}

/** Collects the cluster's status, snapshot and findings for the support bundle. Also returns the snapshot. */
export async function collectStatusFiles(
  ctx: Context,
): Promise<CollectedBundleFiles & { snapshot: Snapshot }> {
  const { topology } = ctx;
  const { snapshot, missing } = await observeWithFallback(ctx);
  const clusterFindings = evaluateFindings(topology, snapshot);
  const availability = await probeAvailability(ctx, snapshot);
  const status = toStatusJson(topology, snapshot, clusterFindings, availability);
  const checks = buildHealthChecks(topology, snapshot, clusterFindings, availability);
  const health = {
    schema: 1,
    cluster: topology.name,
    healthy: checks.every(({ ok }) => ok),
    checks,
    findings: clusterFindings,
  };
  const parts = [
    createJsonBundleFile("status.json", "cluster status, as printed by `vedette status --json`", status),
    createJsonBundleFile("snapshot.json", "full cluster state", snapshot),
    createJsonBundleFile(
      "findings.json",
      "findings and health checks, as printed by `vedette health --json`",
      health,
    ),
  ];
  return { files: parts, missing, snapshot };
}

/**
 * Collects the findings of `vedette doctor` and the production readiness checklist for the support bundle.
 */
export async function collectDoctorFiles(ctx: Context): Promise<CollectedBundleFiles> {
  const { topology } = ctx;
  const { snapshot, diagnostics: rawDiagnostics } = await collectDiagnostics(ctx);
  const diagnostics = redactDiagnostics(rawDiagnostics, topology);
  const doctorFindings = diagnoseCluster(topology, snapshot, diagnostics).map(({ fix, ...rest }) => ({
    ...rest,
    fix: fix === null ? null : describeStep(fix),
  }));
  const items = evaluateProductionChecklist({
    topology,
    snapshot,
    diagnostics,
    lastFailoverTest: await findLastFailoverTestTime(ctx.runtime.store),
  });
  const header = { schema: 1, cluster: topology.name };
  return toCollectedBundleFiles(
    createJsonBundleFile("doctor.json", "detailed findings, as reported by `vedette doctor`", {
      ...header,
      findings: doctorFindings,
    }),
    createJsonBundleFile(
      "production.json",
      "production checklist, as reported by `vedette doctor --production`",
      {
        ...header,
        items,
      },
    ),
  );
}

const MAX_HISTORY_EVENTS = 5_000;

/**
 * Collects the history for the support bundle, in the format of `vedette history --json`. If the logs cannot
 * be read, failovers appear only as the history recorded them.
 */
export async function collectHistoryFile(ctx: Context, since: number): Promise<CollectedBundleFiles> {
  const events = await ctx.runtime.store.readHistory();
  const result = await readFailovers(ctx, events, since).then(
    (failovers) => ({ failovers, others: events.filter((event) => !isMasterChange(event)), missing: [] }),
    (error: unknown) => {
      const part = "history.json: failover details from the logs";
      return { failovers: [], others: events, missing: [{ path: part, reason: describeError(error) }] };
    },
  );
  const entries = mergeHistoryEntries(result.failovers, result.others, since);
  const part = {
    name: "history.json",
    description: "event history, as printed by `vedette history --json`",
    content: `${formatHistoryJson(ctx.topology.name, entries.slice(-MAX_HISTORY_EVENTS))}\n`,
    ...(entries.length > MAX_HISTORY_EVENTS && {
      omitted: `only the last ${MAX_HISTORY_EVENTS} of ${entries.length} events are included`,
    }),
  };
  return { files: [part], missing: result.missing };
}
