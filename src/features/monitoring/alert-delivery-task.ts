import type { Snapshot } from "../../cluster/snapshot.ts";
import type { AlertDeliveryFailures } from "../../cluster/status/maintenance-status.ts";
import { AlertmanagerApi, type NotificationCountersByKind } from "./alertmanager-api.ts";
import { findFailingAlertChannelKinds } from "./alert-deliveries.ts";
import { findAlertNotificationFailures } from "../../runtimes/shared/logs/notification-failures.ts";
import { LogReader } from "../../runtimes/shared/logs/log-reader.ts";
import { FAILED_ALERT_DELIVERIES_RECORD } from "../../state/state-records.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { getAlertmanagerPassword } from "../../runtimes/control-plane/secrets/aux-service-secrets.ts";
import { isOnLocalHost, type Topology } from "../../config/topology.ts";
import {
  listAlertChannels,
  type AlertChannel,
  type AlertChannelKind,
} from "../../config/settings/monitoring-settings.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../../engine/supervisor-task.ts";
import type { Reporter } from "../../base/reporter.ts";
import { hasElapsed } from "../../base/time-window.ts";

/** The interval between delivery checks, in ms. Alertmanager abandons a notification after one minute. */
const CHECK_INTERVAL_MS = 10_000;
/**
 * How many lines of Alertmanager's log to read. It logs one or two lines for each notification that it
 * abandons.
 */
const LOG_TAIL_LINES = 200;

/**
 * A supervisor task that records the receivers to which Alertmanager cannot deliver notifications, since
 * Alertmanager cannot send an alert about that failure.
 */
export class AlertDeliveryFailureMonitor implements SupervisorTask {
  readonly name = "alert-delivery";
  readonly timeoutMs = 30_000;
  private readonly receivers: AlertChannel[];
  private lastCheckedAt = -Infinity;
  private previousAttempts: NotificationCountersByKind = {};
  /**
   * The receiver kinds whose deliveries fail. Null until the previous supervisor's state record has been
   * read.
   */
  private failingKinds: Set<AlertChannelKind> | null = null;
  private readonly failureLog = new ErrorDeduplicator((reason) =>
    this.log(`alert delivery is failing: ${reason}`, { level: "error", task: this.name }),
  );

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<Runtime, "store" | "logs">,
    private readonly log: Reporter,
  ) {
    const settings = topology.monitoring?.alertmanager ?? null;
    this.receivers = settings === null ? [] : listAlertChannels(settings);
  }

  async run({ auxServices, observedAt, operation }: Snapshot): Promise<void> {
    if (operation?.kind === "change") return; // while `up` starts Alertmanager, it has a PID before it listens
    const intervalMs = Math.max(1_000, CHECK_INTERVAL_MS * (this.topology.monitoring?.timeScale ?? 1));
    if (this.receivers.length === 0 || !hasElapsed(this.lastCheckedAt, intervalMs, observedAt)) return;
    const running = auxServices.find(
      (service) =>
        service.kind === "alertmanager" && service.pid !== null && isOnLocalHost(this.topology, service),
    );
    if (running === undefined) return; // a separate finding reports this
    this.lastCheckedAt = observedAt;
    await this.checkDeliveries(running.node, running.url);
  }

  private async checkDeliveries(id: string, url: string): Promise<void> {
    const { store } = this.runtime;
    const attempts = await new AlertmanagerApi(
      url,
      getAlertmanagerPassword(this.topology.stateDir),
    ).fetchCounters();
    const recorded = (await store.read(FAILED_ALERT_DELIVERIES_RECORD))?.receivers ?? [];
    const knownFailing = this.receivers.filter((receiver) =>
      recorded.some((entry) => entry.id === receiver.id),
    );
    this.failingKinds = findFailingAlertChannelKinds(
      this.failingKinds ?? new Set(knownFailing.map(({ kind }) => kind)),
      this.receivers,
      this.previousAttempts,
      attempts,
    );
    this.previousAttempts = attempts;
    const failing =
      this.failingKinds.size === 0 ? [] : await this.findFailingReceivers(id, this.failingKinds);
    if (JSON.stringify(failing) !== JSON.stringify(recorded))
      await store.write(FAILED_ALERT_DELIVERIES_RECORD, failing.length === 0 ? null : { receivers: failing });
    if (failing.length === 0) this.failureLog.reset();
    else
      this.failureLog.reportOnce(
        failing.map((entry) => `${entry.id}: ${entry.reason ?? "unknown"}`).join("; "),
      );
  }

  /**
   * Returns the failing receivers with their errors. If several receivers are of one kind, Alertmanager's log
   * identifies the failing ones.
   */
  private async findFailingReceivers(
    id: string,
    failingKinds: ReadonlySet<AlertChannelKind>,
  ): Promise<AlertDeliveryFailures["receivers"]> {
    const lines = await new LogReader(id, () => this.runtime.logs.listFiles(id)).tail(LOG_TAIL_LINES);
    const failures = findAlertNotificationFailures(lines);
    return this.receivers
      .filter((receiver) => failingKinds.has(receiver.kind))
      .filter(
        (receiver, _, all) =>
          failures.has(receiver.id) ||
          !all.some((entry) => entry.kind === receiver.kind && failures.has(entry.id)),
      )
      .map((receiver) => ({ id: receiver.id, reason: failures.get(receiver.id)?.reason ?? null }));
  }
}
