import { Counter, Gauge, Histogram, Registry } from "prom-client";
import { getChainExpiry } from "../../certificates/certificate-expiry.ts";
import { areEndpointsAvailable } from "../../cluster/availability/endpoint-availability.ts";
import type { Availability } from "../../cluster/availability/availability.ts";
import type { Finding } from "../../cluster/finding.ts";
import { hasNoFreeSlot, listLargestGroups } from "../../cluster/resources/client-limits.ts";
import { findLoadCulprit, getLikelyClients, LOAD_CAUSES } from "../../cluster/resources/load-causes.ts";
import {
  getCurrentActivity,
  toClientLabel,
  type ActivityReport,
} from "../../cluster/resources/node-activity-report.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { getDesiredRunStates } from "../../cluster/cluster-view.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NewestBackup } from "../../data/catalog/backup-coverage.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { isPossibleLoss, listOpenIncidents, toIncidentJson } from "../../cluster/incident.ts";
import { MemoryMetrics } from "./memory-metrics.ts";
import { StandbyMetrics } from "./standby-metrics.ts";

/** Histogram buckets in seconds, from a fast failover to several Sentinel attempts. */
const FAILOVER_BUCKETS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];
const PAUSE_BUCKETS = [0.05, 0.1, 0.2, 0.3, 0.5, 1, 2.5];
/** Histogram buckets in seconds, from a task with nothing to do to a backup. */
const TASK_BUCKETS = [0.1, 1, 10, 60, 600];

/** Long enough to outlast a restart of Prometheus, and shorter than Alertmanager's default `repeat_interval`. In ms. */
const NOTICE_MS = 3 * 3_600_000;

/**
 * The supervisor's Prometheus metrics. Names and units follow Prometheus conventions; docs/reference/metrics.md
 * lists them.
 */
export class SupervisorMetrics {
  readonly registry = new Registry();
  /** The names of the metrics that describe the cluster's state. Only the lead supervisor exports them. */
  private readonly leadMetricNames = new Set<string>();
  private isLead = true;
  private readonly roles = new Map<NodeId, string>();
  /**
   * The config epoch of the last counted master change. Several sources report the same failover, so the
   * epoch deduplicates them.
   */
  private countedEpoch: number | null = null;

  private readonly buildInfo = this.gauge(
    "build_info",
    "Always 1, labeled with the Vedette version and the runtime",
    ["version", "runtime"],
  );
  private readonly lead = this.gauge(
    "lead",
    "1 if this supervisor leads and exports the cluster's state; 0 for the other supervisors on plain hosts",
  );
  private readonly findings = this.leadGauge(
    "findings",
    "Number of current findings, as reported by vedette status",
    ["code", "severity", "node"],
  );
  private readonly incidents = this.leadGauge(
    "incident",
    "1 for each incident that nobody has acknowledged",
    ["id", "kind", "node", "amount"],
  );
  private readonly notices = this.leadGauge(
    "incident_notice",
    "1 for three hours after an incident that may have lost writes; `text` has the evidence and the next step",
    ["id", "text"],
  );
  private readonly available = this.leadGauge(
    "available",
    "1 if the check passes, 0 if it fails, and absent while the result is unknown",
    ["check"],
  );
  private readonly writeFailure = this.leadGauge(
    "write_failure",
    "1 while writes fail, labeled with the master and the cause",
    ["node", "cause"],
  );
  private readonly endpointFailure = this.leadGauge(
    "endpoint_failure",
    "1 while clients cannot use an address although the master is running; `node` is set for the master's own address",
    ["kind", "address", "cause", "node"],
  );
  private readonly master = this.leadGauge(
    "master",
    "1 for the node that a majority of the Sentinels report as master",
    ["node"],
  );
  private readonly nodeUp = this.leadGauge(
    "node_up",
    "1 if the node responds to the supervisor, if only to reject it at maxclients; 0 if it does not",
    ["node"],
  );
  private readonly nodeFull = this.leadGauge(
    "node_full",
    "1 while a node or Sentinel runs but has reached maxclients, labeled with its largest client",
    ["node", "client"],
  );
  private readonly nodeDesired = this.leadGauge(
    "node_desired_up",
    "1 if the node should be running, 0 if it was stopped on request",
    ["node", "kind"],
  );
  private readonly maxClients = this.leadGauge(
    "max_clients",
    "Maximum number of client connections that a data node accepts",
    ["node"],
  );
  private readonly masterBusy = this.leadGauge(
    "master_busy_ratio",
    "Fraction of the last few seconds in which the master's main thread was working",
    ["node"],
  );
  private readonly masterLatency = this.leadGauge(
    "master_latency_seconds",
    "Mean round-trip time of the supervisor's latest PING probes of the master",
    ["node"],
  );
  private readonly masterCondition = this.leadGauge(
    "master_condition",
    "1 for each of the conditions `busy`, `latency` and `clients` that holds, labeled with its likely cause",
    ["node", "condition", "command", "cause", "client"],
  );
  private readonly lastSlowId = this.leadGauge(
    "slowlog_last_id",
    "ID of the latest slow log entry, or -1 if the log is empty",
    ["node"],
  );
  private readonly epoch = this.leadGauge("config_epoch", "Highest config epoch reported by any Sentinel");
  private readonly quorumNeeded = this.leadGauge(
    "quorum_needed_sentinels",
    "Number of Sentinels required for a failover",
  );
  private readonly quorumReachable = this.leadGauge(
    "quorum_reachable_sentinels",
    "Number of Sentinels that the supervisor can reach",
  );
  private readonly paused = this.leadGauge("paused", "1 while automatic failover is paused by an operator");
  private readonly testAlert = this.leadGauge(
    "test_alert",
    "1 while vedette alerts --test is testing alert delivery",
    ["id"],
  );
  private readonly memory = new MemoryMetrics((...args) => this.leadGauge(...args));
  private readonly standby = new StandbyMetrics((...args) => this.leadGauge(...args));
  private readonly memoryAvailable = this.gauge(
    "host_memory_available_bytes",
    "Available memory on the supervisor's host",
  );
  private readonly memoryTotal = this.gauge(
    "host_memory_total_bytes",
    "Total memory of the supervisor's host",
  );
  private readonly lastObservationTime = this.gauge(
    "last_observation_timestamp_seconds",
    "Time of the supervisor's last observation of the cluster",
  );
  private readonly roleChanges = this.counter(
    "role_changes_total",
    "Number of observed role changes of a node",
    ["node", "role"],
  );
  private readonly failovers = this.counter("failovers_total", "Number of unplanned master changes");
  private readonly switchovers = this.counter(
    "switchovers_total",
    "Number of master changes requested by an operator",
  );
  private readonly restarts = this.counter(
    "node_restarts_total",
    "Number of times a node came back up after being down",
    ["node"],
  );
  private readonly failoverDuration = new Histogram({
    name: "vedette_failover_duration_seconds",
    help: "Time from failure detection or the failover request until each failover phase",
    labelNames: ["phase"],
    buckets: FAILOVER_BUCKETS,
    registers: [this.registry],
  });
  private readonly switchoverPause = new Histogram({
    name: "vedette_switchover_pause_seconds",
    help: "Duration of the write pause during a switchover",
    buckets: PAUSE_BUCKETS,
    registers: [this.registry],
  });
  private readonly lastMasterChangeTime = this.leadGauge(
    "last_master_change_timestamp_seconds",
    "Time of the last master change",
    ["from", "to", "kind"],
  );
  private readonly taskDuration = new Histogram({
    name: "vedette_supervisor_task_duration_seconds",
    help: "Duration of the finished runs of a supervisor task",
    labelNames: ["task"],
    buckets: TASK_BUCKETS,
    registers: [this.registry],
  });
  private readonly taskFailures = this.counter(
    "supervisor_task_failures_total",
    "Number of times a supervisor task failed",
    ["task"],
  );
  private readonly taskTimeouts = this.counter(
    "supervisor_task_timeouts_total",
    "Number of runs of a supervisor task that exceeded its timeout",
    ["task"],
  );
  /** Created only if the cluster uses TLS. */
  private certificateExpiry: Gauge<"node"> | null = null;
  /** Created with the first backup, because a default of 0 would report a backup from 1970. */
  private backup: { bytes: Gauge; time: Gauge } | null = null;
  private backupPeriod: Gauge | null = null;
  private readonly downNodes = new Set<NodeId>();

  constructor(version: string, runtime: string) {
    this.buildInfo.set({ version, runtime }, 1);
  }

  /** Returns the metrics in Prometheus's text format. */
  async render(): Promise<string> {
    if (this.isLead) return this.registry.metrics();
    const own = this.registry.getMetricsAsArray().filter(({ name }) => !this.leadMetricNames.has(name));
    const texts = await Promise.all(own.map(({ name }) => this.registry.getSingleMetricAsString(name)));
    return `${texts.join("\n\n")}\n`;
  }

  /** Records whether this supervisor leads. Only the lead probes writes, so a change discards the last result. */
  recordLead(isLead: boolean): void {
    this.lead.set(Number(isLead));
    if (isLead === this.isLead) return;
    this.isLead = isLead;
    this.available.reset();
    this.writeFailure.reset();
  }

  /** Updates the metrics from a snapshot and its findings. */
  recordSnapshot(snapshot: Snapshot, findings: readonly Finding[]): void {
    this.findings.reset();
    for (const { code, severity, node } of findings) this.findings.inc({ code, severity, node: node ?? "" });
    this.incidents.reset();
    for (const { id, kind, node, amount = "" } of listOpenIncidents(snapshot))
      this.incidents.set({ id, kind, node: node ?? "", amount }, 1);
    this.master.reset();
    if (snapshot.master?.node) this.master.set({ node: snapshot.master.node }, 1);
    if (snapshot.epoch !== null) this.epoch.set(snapshot.epoch);
    this.quorumNeeded.set(snapshot.quorum.needed);
    this.quorumReachable.set(snapshot.quorum.reachable);
    this.paused.set(snapshot.pause === null ? 0 : 1);
    this.lastObservationTime.set(snapshot.observedAt / 1000);
    for (const { node, state } of snapshot.nodes)
      this.nodeUp.set({ node }, Number(state === "up" || state === "loading"));
    for (const { node, up } of snapshot.sentinels) this.nodeUp.set({ node }, Number(up));
    this.recordFullNodes(snapshot);
    this.recordDesiredState(snapshot);
    this.recordCertificates(snapshot);
    this.memory.record(snapshot);
    this.standby.record(snapshot);
    this.recordMasterConditions(snapshot);
    for (const { node, role, maxClients } of snapshot.nodes) {
      if (role !== null) this.recordRole(node, role);
      if (maxClients !== null) this.maxClients.set({ node }, maxClients);
    }
  }

  /** Exports each recent unknown loss, for a notification that ends without an acknowledgment. */
  recordNotices(topology: Topology, snapshot: Snapshot): void {
    this.notices.reset();
    for (const incident of listOpenIncidents(snapshot).filter(isPossibleLoss)) {
      if (snapshot.observedAt - incident.time >= NOTICE_MS) continue;
      const { id, message, action } = toIncidentJson(topology, incident);
      this.notices.set({ id, text: `${message}. Next: ${action}` }, 1);
    }
  }

  /** Records the latest sample of the master, or null if it could not be measured. */
  recordActivity(report: ActivityReport | null): void {
    this.masterBusy.reset();
    this.masterLatency.reset();
    if (report === null) return;
    const { node, busyFraction, latencyMs } = report;
    this.masterBusy.set({ node }, busyFraction);
    if (latencyMs !== null) this.masterLatency.set({ node }, latencyMs / 1000);
  }

  /** Records the ID of a node's newest slow log entry, or null if its slow log is empty. */
  recordLastSlowLogId(node: NodeId, id: number | null): void {
    this.lastSlowId.set({ node }, id ?? -1); // IDs start at 0
  }

  /** Updates the metrics from the latest write probe and the snapshot that it is based on. */
  recordAvailability(availability: Availability): void {
    this.available.reset();
    for (const check of ["writes", "discovery", "failover"] as const) {
      const { ok } = availability[check];
      if (ok !== null) this.available.set({ check }, Number(ok));
    }
    this.writeFailure.reset();
    const { node, cause, endpoints = [] } = availability.writes;
    if (cause !== null) this.writeFailure.set({ node: node ?? "", cause }, 1);
    const ok = areEndpointsAvailable(endpoints);
    if (ok !== null) this.available.set({ check: "endpoints" }, Number(ok));
    this.endpointFailure.reset();
    for (const { kind, address, cause } of endpoints)
      if (cause !== null)
        this.endpointFailure.set({ kind, address, cause, node: kind === "master" ? (node ?? "") : "" }, 1);
  }

  /** Exports the last master change from before this supervisor started, without counting it. */
  initLastMasterChange(last: HistoryEvent | null): void {
    if (last === null) return;
    this.countedEpoch = last.epoch ?? null;
    this.setLastMasterChange(last);
  }

  recordEvents(events: readonly HistoryEvent[]): void {
    for (const event of events) {
      if (event.kind === "failover" || event.kind === "switchover") this.recordMasterChange(event);
      if (event.node !== undefined) this.recordNodeEvent(event.node, event.kind);
    }
  }

  recordBackup(newest: NewestBackup | null): void {
    if (newest === null) return;
    this.backup ??= {
      bytes: this.gauge("backup_size_bytes", "Size of the newest backup"),
      time: this.gauge(
        "backup_last_success_timestamp_seconds",
        "Start time of the newest backup that can be read completely",
      ),
    };
    this.backup.bytes.set(newest.bytes);
    this.backup.time.set(newest.time / 1000);
  }

  recordHostMemory(availableBytes: number, totalBytes: number): void {
    this.memoryAvailable.set(availableBytes);
    this.memoryTotal.set(totalBytes);
  }

  /**
   * Records the longest interval between scheduled backups, in ms. Exports nothing if there is no schedule.
   */
  recordBackupPeriod(ms: number | null): void {
    if (ms === null) return;
    this.backupPeriod ??= this.gauge(
      "backup_period_seconds",
      "Longest interval between two scheduled backups",
    );
    this.backupPeriod.set(ms / 1000);
  }

  recordTestAlert(id: string | null): void {
    this.testAlert.reset();
    if (id !== null) this.testAlert.set({ id }, 1);
  }

  /** Exports a task's counters as 0, so that `increase()` sees the first failure or timeout. */
  initTask(task: string): void {
    this.taskFailures.inc({ task }, 0);
    this.taskTimeouts.inc({ task }, 0);
  }

  recordTaskDuration(task: string, ms: number): void {
    this.taskDuration.observe({ task }, ms / 1000);
  }

  recordTaskFailure(task: string): void {
    this.taskFailures.inc({ task });
  }

  recordTaskTimeout(task: string): void {
    this.taskTimeouts.inc({ task });
  }

  private recordMasterConditions(snapshot: Snapshot): void {
    this.masterCondition.reset();
    const activity = getCurrentActivity(snapshot, snapshot.master?.node);
    if (activity === null) return;
    const { node } = activity.report;
    for (const condition of activity.conditions) {
      if (condition !== "busy" && condition !== "latency" && condition !== "clients") continue;
      const culprit = condition === "clients" ? null : findLoadCulprit(activity.report);
      const group = (
        condition === "clients" ? listLargestGroups(snapshot, node) : culprit && getLikelyClients(culprit)
      )?.[0];
      const labels = {
        command: culprit !== null && "command" in culprit ? culprit.command.name : "",
        cause: culprit !== null && "cause" in culprit ? LOAD_CAUSES[culprit.cause.kind].label : "",
        client: group === undefined ? "" : toClientLabel(group),
      };
      this.masterCondition.set({ node, condition, ...labels }, 1);
    }
  }

  private recordFullNodes(snapshot: Snapshot): void {
    this.nodeFull.reset();
    for (const { node } of [...snapshot.nodes, ...snapshot.sentinels].filter(hasNoFreeSlot)) {
      const [group] = listLargestGroups(snapshot, node);
      this.nodeFull.set({ node, client: group === undefined ? "" : toClientLabel(group) }, 1);
      this.nodeUp.set({ node }, 1);
    }
  }

  private recordDesiredState(snapshot: Snapshot): void {
    this.nodeDesired.reset();
    const desired = getDesiredRunStates(snapshot);
    for (const [kind, all] of [
      ["redis", snapshot.nodes],
      ["sentinel", snapshot.sentinels],
    ] as const)
      for (const { node } of all)
        if (desired !== null) this.nodeDesired.set({ node, kind }, desired.get(node) === true ? 1 : 0);
  }

  private recordCertificates({ nodes, sentinels }: Snapshot): void {
    for (const { node, certificateChain } of [...nodes, ...sentinels]) {
      if (certificateChain === null) continue;
      this.certificateExpiry ??= this.leadGauge(
        "certificate_expiry_timestamp_seconds",
        "Earliest expiry time of the certificate that the node serves and its issuers",
        ["node"],
      );
      this.certificateExpiry.set({ node }, getChainExpiry(certificateChain) / 1000);
    }
  }

  /** Counts a restart when a node comes up after being down. A node's first start does not count. */
  private recordNodeEvent(node: NodeId, kind: HistoryEvent["kind"]): void {
    if (kind === "node-down") this.downNodes.add(node);
    if (kind === "node-up" && this.downNodes.delete(node)) this.restarts.inc({ node });
  }

  private recordRole(node: NodeId, role: string): void {
    const before = this.roles.get(node);
    this.roles.set(node, role);
    if (before !== undefined && before !== role) this.roleChanges.inc({ node, role });
  }

  private setLastMasterChange(event: HistoryEvent): void {
    const { time, from, to } = event;
    this.lastMasterChangeTime.reset();
    this.lastMasterChangeTime.set(
      { from: from ?? "", to: to ?? "", kind: getMasterChangeKind(event) },
      time / 1000,
    );
  }

  private recordMasterChange(event: HistoryEvent): void {
    const { to, epoch, durationsMs = {} } = event;
    if (to == null) return; // no replica was promoted
    if (epoch != null && this.countedEpoch !== null && epoch <= this.countedEpoch) return;
    this.countedEpoch = epoch ?? this.countedEpoch;
    this.setLastMasterChange(event);
    if (getMasterChangeKind(event) === "failover") {
      this.failovers.inc();
      for (const [phase, ms] of Object.entries(durationsMs))
        this.failoverDuration.observe({ phase }, ms / 1000);
      return;
    }
    this.switchovers.inc();
    if (durationsMs["paused"] !== undefined) this.switchoverPause.observe(durationsMs["paused"] / 1000);
  }

  private gauge<L extends string = never>(name: string, help: string, labelNames: readonly L[] = []) {
    return new Gauge<L>({ name: `vedette_${name}`, help, labelNames, registers: [this.registry] });
  }

  private leadGauge<L extends string = never>(name: string, help: string, labelNames: readonly L[] = []) {
    this.leadMetricNames.add(`vedette_${name}`);
    return this.gauge(name, help, labelNames);
  }

  private counter<L extends string = never>(name: string, help: string, labelNames: readonly L[] = []) {
    return new Counter<L>({ name: `vedette_${name}`, help, labelNames, registers: [this.registry] });
  }
}

/**
 * Returns the kind of a master change for metrics. A failover that a user requested counts as a switchover,
 * because only unplanned changes need attention.
 */
function getMasterChangeKind({ kind, onRequest }: HistoryEvent): HistoryEvent["kind"] {
  return onRequest === true ? "switchover" : kind;
}

/** Returns the last failover or switchover among the events that resulted in a new master. */
export function findLastMasterChange(events: readonly HistoryEvent[]): HistoryEvent | null {
  return (
    events.findLast(({ kind, to }) => to != null && (kind === "failover" || kind === "switchover")) ?? null
  );
}
