import { setTimeout as delay } from "node:timers/promises";
import { FILL_DISK_SCRIPT, FREE_DISK_SCRIPT } from "../../support/hosts/host-faults.ts";
import { controlHost, runOnHost, runScriptOnHost, type HostAction } from "../../support/hosts/test-hosts.ts";
import { VALUE_BYTES } from "../../workload/actions.ts";
import { findMaster, withServer } from "../../workload/cluster-access.ts";
import type { Checker } from "../checker/checker.ts";
import { BACKLOG_BYTES, SERVER_DIR, STATE_DIR, type HostsUnderTest } from "./hosts-under-test.ts";
import { OPERATION_KINDS, type EventKind, type ScheduledEvent } from "./schedule.ts";

/** An event that has run, with its actual times (Unix ms). */
export interface InjectedEvent extends ScheduledEvent {
  startedAt: number;
  endedAt: number;
}

/** Runs the events of one round. Each event also ends its fault, but repairs nothing. */
export class EventInjector {
  private readonly hostQueues = new Map<string, Promise<unknown>>();

  /** @param hosts the hosts in the order to which `ScheduledEvent.target` refers */
  constructor(
    private readonly cluster: HostsUnderTest,
    private readonly hosts: readonly string[],
    private readonly checker: Checker,
    private readonly log: (line: string) => void,
  ) {}

  /** Starts each event at its time, and returns when all have ended. Throws if a host cannot be controlled. */
  async run(events: readonly ScheduledEvent[]): Promise<InjectedEvent[]> {
    const runs: Promise<InjectedEvent>[] = [];
    for (const [index, event] of events.entries()) {
      await delay(event.startMs - (events[index - 1]?.startMs ?? 0));
      const run = this.inject(event);
      runs.push(run);
      const ended = Promise.allSettled([run]);
      // A command takes seconds to connect, and would refuse to start if the next fault came first.
      if (OPERATION_KINDS.includes(event.kind)) await Promise.race([ended, this.waitForNewLock()]);
    }
    await Promise.allSettled(runs);
    return Promise.all(runs);
  }

  private async inject(event: ScheduledEvent): Promise<InjectedEvent> {
    const [host, peer, startedAt] = [this.hosts[event.target]!, this.hosts[event.peer]!, Date.now()];
    this.log(`event ${event.kind} starts (${host})`);
    await this.listActions(host, peer, () => delay(event.durationMs))[event.kind]();
    this.log(`event ${event.kind} ends (${host})`);
    return { ...event, startedAt, endedAt: Date.now() };
  }

  private async waitForNewLock(): Promise<void> {
    const list = `cd ${STATE_DIR}/run/locks && echo operation/*.json backup/*.json`;
    const script = `locks=$(${list}); while [ "$(${list})" = "$locks" ]; do sleep 0.2; done`;
    await runOnHost(this.cluster.hosts[0]!, "timeout", "15", "sh", "-c", script);
  }

  private listActions(
    host: string,
    peer: string,
    wait: () => Promise<void>,
  ): Record<EventKind, () => Promise<unknown>> {
    const { cluster, hosts } = this;
    const { operator } = this.checker;
    const toggle = async (start: HostAction, end: HostAction, ...targets: string[]) => {
      await this.control(start, ...targets);
      await wait();
      await this.control(end, ...targets);
    };
    const cutPower = (name: string) => this.enqueue(name, () => toggle("stop", "start", name));
    const reboot = (name: string) => this.enqueue(name, () => this.control("reboot", name));
    const minority = hosts.length === 5 ? [host, peer] : [host];
    const majority = hosts.filter((name) => !minority.includes(name));
    const node = `redis-${host}`;
    const controlPlane = ["supervisor", "agent", "server-agent"].map(
      (unit) => `vedette-${unit}@${cluster.name}`,
    );
    return {
      "crash-redis": () => this.tryScript(host, formatKill("KILL", node)),
      "crash-sentinel": () => this.tryScript(host, formatKill("KILL", `redis-sentinel-${host}`)),
      "crash-control-plane": () =>
        this.tryScript(host, `systemctl kill --signal KILL ${controlPlane.join(" ")}`),
      "freeze-redis": () => this.freezeRedis(host, wait),
      "freeze-host": () => this.enqueue(host, () => toggle("freeze", "thaw", host)),
      "power-cut": () => cutPower(host),
      "power-cut-all": () => Promise.all(hosts.map(cutPower)),
      reboot: () => reboot(host),
      "reboot-all": () => Promise.all(hosts.map(reboot)),
      "wipe-data": () =>
        this.tryScript(
          host,
          `${formatKill("STOP", node)}; rm -rf ${SERVER_DIR}/redis/${node}/data/*; ${formatKill("KILL", node)}`,
        ),
      "wipe-host": () =>
        this.enqueue(host, () => this.control("wipe", host).then(() => cluster.installServer(host))),
      "full-disk": async () => {
        await this.tryScript(host, FILL_DISK_SCRIPT);
        await wait();
        // A reboot waits until Redis can save, so the first attempt must not wait for that reboot.
        await this.tryScript(host, FREE_DISK_SCRIPT);
        await this.enqueue(host, () => runScriptOnHost(host, FREE_DISK_SCRIPT));
      },
      "slow-disk": () => toggle("limit-disk", "unlimit-disk", host),
      "starve-cpu": () => toggle("limit-cpu", "unlimit-cpu", host),
      "partition-host": () => toggle("cut", "heal", host),
      "partition-link": () => toggle("cut", "heal", host, peer),
      // The clients still reach both sides, so one of them keeps writing to an isolated master.
      "partition-minority": () =>
        Promise.all(
          minority.flatMap((inside) => majority.map((outside) => toggle("cut", "heal", inside, outside))),
        ),
      "full-resync": () =>
        this.freezeRedis(host, () =>
          this.overflowBacklog(host).catch((error: unknown) =>
            this.log(`no effect on ${host}: ${String(error)}`),
          ),
        ),
      switchover: () => operator.run(["switchover"]),
      restart: () => operator.run(["restart"]),
      reinit: () => operator.run(["reinit", node]),
      backup: () => operator.run(["backup"]),
    };
  }

  private async control(action: HostAction, ...hosts: string[]): Promise<void> {
    await controlHost(action, ...hosts);
    this.log(`done: ${action} ${hosts.join(" ")}`);
  }

  /** Serializes the actions that need a running host, such as a reboot during a power cut. */
  private enqueue(host: string, action: () => Promise<unknown>): Promise<unknown> {
    const result = (this.hostQueues.get(host) ?? Promise.resolve()).then(action);
    this.hostQueues.set(host, result);
    return result;
  }

  /** Runs a script that fails if another event has already stopped its host or process. */
  private async tryScript(host: string, script: string): Promise<void> {
    const { code, err } = await runOnHost(host, "sh", "-c", script);
    if (code !== 0) this.log(`no effect on ${host}: ${err.trim()}`);
  }

  private async freezeRedis(host: string, during: () => Promise<void>): Promise<void> {
    await this.tryScript(host, formatKill("STOP", `redis-${host}`));
    await during();
    await this.tryScript(host, formatKill("CONT", `redis-${host}`));
  }

  /** Disconnects a frozen replica from the master, and writes more than the backlog holds. */
  private async overflowBacklog(host: string): Promise<void> {
    const master = await findMaster(this.cluster);
    if (master === null) throw new Error("no Sentinel reports a master");
    await withServer(this.cluster, master, async (redis) => {
      const replicas = String(await redis.call("CLIENT", "LIST", "TYPE", "replica"));
      const id = new RegExp(`^id=(\\d+) addr=${this.cluster.getDataNode(host).host}:`, "m").exec(
        replicas,
      )?.[1];
      if (id !== undefined) await redis.call("CLIENT", "KILL", "ID", id);
    });
    const count = (2 * BACKLOG_BYTES) / VALUE_BYTES.page;
    await this.checker.clients.send(master, [{ kind: "cache-pages", first: 0, count, pageCount: count }], 0);
  }
}

/** Returns a script that signals a server. After a reboot, the PID file may name another process. */
export function formatKill(signal: string, id: string): string {
  return `read -r pid _ <${SERVER_DIR}/run/${id}.pid && grep -q -e -server "/proc/$pid/comm" && kill -${signal} "$pid"`;
}
