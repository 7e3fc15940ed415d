import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createAuxServiceStatus,
  buildDefaultCluster,
} from "../../../test/kit/cluster.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeRecords } from "../../runtimes/records.ts";
import type { Topology } from "../../topology/model.ts";
import { planUp, type UpPlanInputs } from "./plan-up.ts";
import type { Step } from "../steps.ts";

const MASTER = { host: "127.0.0.1", port: 6379 };

function createRecords(topology: Topology, known: boolean): NodeRecords {
  return {
    redis: topology.redis.nodes.map(({ id }, index) => ({
      node: id,
      known,
      follows: index === 0 || !known ? null : MASTER,
      hasData: known,
      unread: null,
      format: null,
      dataId: null,
      epoch: 0,
    })),
    sentinels: topology.sentinel.nodes.map(({ id }) => ({
      node: id,
      known,
      master: known ? MASTER : null,
      epoch: 0,
    })),
    positions: null,
  };
}

function plan(topology: Topology, overrides: Partial<UpPlanInputs> = {}): Step[] {
  const all = [...topology.sentinel.nodes, ...topology.redis.nodes];
  const stopped = all.map(({ id }) => createProcess(id, "stopped"));
  const defaults: UpPlanInputs = {
    processes: stopped,
    records: createRecords(topology, false),
    changed: [],
    steward: true,
    force: null,
    now: 77,
    droppedNodes: [],
    paused: false,
    externalMaster: null,
    auxServices: [],
    auxServiceChanges: [],
  };
  return planUp(topology, { ...defaults, ...overrides });
}

function createProcess(node: string, state: "running" | "waiting" | "stopped") {
  const pid = state === "stopped" ? null : 7;
  return { node, state, pid, startedAt: null, reason: null, wanted: true, gaveUp: false };
}

/** `start redis-master`, `start redis-master by force`, `await settled` … */
function summarizeStep(step: Step): string {
  if (step.do === "start") return `start ${step.node}${step.force ? " by force" : ""}`;
  if (step.do === "await") return `await ${step.condition}`;
  return "node" in step ? `${step.do} ${step.node}` : step.do;
}

const { topology } = buildDefaultCluster();

describe("a first start", () => {
  it("makes all configurations, then starts Sentinels, then nodes, the master first", () => {
    const steps = plan(topology);
    const nodes = ["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"];
    const sentinels = ["redis-sentinel-1", "redis-sentinel-2", "redis-sentinel-3"];
    expect(steps.map(summarizeStep)).toEqual([
      "claim-state",
      ...[...sentinels, ...nodes].map((id) => `prepare ${id}`),
      "want",
      ...sentinels.map((id) => `start ${id}`),
      "start-steward",
      "await sentinels-answer",
      "hurry-sentinels",
      ...nodes.map((id) => `start ${id}`),
      "await settled",
      "set-periods",
      "set-down-after",
    ]);
    expect(steps.find((step) => step.do === "want")).toMatchObject({
      nodes: [...sentinels, ...nodes],
      up: true,
    });
    expect(steps.find((step) => step.do === "prepare")).toMatchObject({
      first: { master: MASTER, epoch: 0 },
    });
  });

  it("works with one node and one Sentinel", () => {
    const small = createClusterBuilder().master("redis-master").sentinels(1).topology;
    const starts = plan(small)
      .filter((step) => step.do === "start")
      .map(summarizeStep);
    expect(starts).toEqual(["start redis-sentinel-1", "start redis-master"]);
  });

  it("leaves the steward out when told to", () => {
    expect(plan(topology, { steward: false }).map(summarizeStep)).not.toContain("start-steward");
  });
});

describe("on a running cluster", () => {
  const all = [...topology.sentinel.nodes, ...topology.redis.nodes].map(({ id }) => id);
  const createProcesses = (except: Record<string, "waiting" | "stopped"> = {}) =>
    all.map((id) => createProcess(id, except[id] ?? "running"));
  const existingRecords = createRecords(topology, true);

  it("starts only what is missing", () => {
    const steps = plan(topology, {
      records: existingRecords,
      processes: createProcesses({ "redis-slave-2": "stopped" }),
    });
    expect(steps.map(summarizeStep).filter((each) => /^(start|prepare) /.test(each))).toEqual([
      "prepare redis-slave-2",
      "start redis-slave-2",
    ]);
  });

  it("starts the master that the Sentinels name first", () => {
    const recordedMaster = { host: "127.0.0.1", port: 6381 };
    const after: NodeRecords = {
      ...existingRecords,
      sentinels: existingRecords.sentinels.map((each) => ({ ...each, master: recordedMaster, epoch: 1 })),
    };
    const steps = plan(topology, { records: after });
    expect(steps.filter((step) => step.do === "start").map(summarizeStep)[3]).toBe("start redis-slave-2");
  });

  it("applies changes to servers that run, not to nodes that wait to start or are started anew", () => {
    const steps = plan(topology, {
      records: existingRecords,
      processes: createProcesses({ "redis-slave-1": "waiting", "redis-slave-2": "stopped" }),
      changed: ["redis-master", "redis-slave-1", "redis-slave-2", "redis-sentinel-1"],
    });
    expect(steps.filter((step) => step.do === "reconfigure")).toEqual([
      { do: "reconfigure", nodes: ["redis-master", "redis-sentinel-1"] },
    ]);
  });

  it("stops nodes that the topology has dropped, after the others are up", () => {
    const steps = plan(topology, { records: existingRecords, droppedNodes: ["redis-slave-9"] }).map(
      summarizeStep,
    );
    expect(steps.indexOf("stop redis-slave-9")).toBeGreaterThan(steps.indexOf("start redis-slave-3"));
    expect(steps.indexOf("stop redis-slave-9")).toBeLessThan(steps.indexOf("await settled"));
  });

  it("has the Sentinels forget them, one at a time, unless failover is paused", () => {
    const resets = (overrides: Partial<UpPlanInputs>) =>
      plan(topology, { records: existingRecords, ...overrides })
        .map(summarizeStep)
        .filter((each) => each.startsWith("reset-sentinel"));
    expect(resets({ droppedNodes: ["redis-slave-9"] })).toHaveLength(topology.sentinel.nodes.length);
    expect(resets({ droppedNodes: ["redis-slave-9"], paused: true })).toEqual([]);
    expect(resets({})).toEqual([]);
  });
});

describe("without an answer to who is master", () => {
  const sentinelStateLost: NodeRecords = {
    ...createRecords(topology, true),
    sentinels: topology.sentinel.nodes.map(({ id }) => ({ node: id, known: false, master: null, epoch: 0 })),
  };
  const conflicting: NodeRecords = {
    ...sentinelStateLost,
    redis: sentinelStateLost.redis.map((each, index) =>
      index < 2 ? { ...each, follows: null } : { ...each, known: false },
    ),
  };

  it("plans nothing and says what to type, with the records as evidence", () => {
    expect(() => plan(topology, { records: conflicting })).toThrow(VedetteError);
    expect(() => plan(topology, { records: conflicting })).toThrow(
      /mymaster: the Sentinels have lost .*\n(.*\n)*.*redis-slave-1: was master/,
    );
    let next: string | null = null;
    try {
      plan(topology, { records: conflicting });
    } catch (error) {
      next = error instanceof VedetteError ? error.next : null;
    }
    expect(next).toContain("vedette up --force-master NODE");
  });

  it("starts the forced node as master when no Sentinel is left to object", () => {
    const steps = plan(topology, { records: conflicting, force: "redis-slave-1" });
    const starts = steps.filter((step) => step.do === "start").map(summarizeStep);
    expect(starts.filter((each) => each.includes("force"))).toEqual(["start redis-slave-1 by force"]);
    expect(starts[3]).toBe("start redis-slave-1 by force");
    expect(steps.map(summarizeStep)).not.toContain("promote-only redis-slave-1");
    expect(steps.find((step) => step.do === "prepare")).toMatchObject({ first: { master: { port: 6380 } } });
  });

  it("resets a damaged start record only when a master is forced", () => {
    const damaged = createRecords(topology, true);
    damaged.redis = damaged.redis.map((each) =>
      each.node === "redis-slave-1" ? { ...each, epoch: null } : each,
    );
    const resets = (force: string | null) =>
      plan(topology, { records: damaged, force }).filter((step) => step.do === "forget");
    expect(resets("redis-master")).toEqual([{ do: "forget", node: "redis-slave-1" }]);
    expect(resets(null)).toEqual([]);
  });

  it("keeps what all others hold before they copy a forced node, and only then", () => {
    const listPreserveSteps = (force: string | null) =>
      plan(topology, { records: createRecords(topology, true), force }).filter(
        (step) => step.do === "keep-aside",
      );
    const others = topology.redis.nodes.map(({ id }) => id).filter((id) => id !== "redis-slave-1");
    expect(listPreserveSteps("redis-slave-1")).toEqual(
      others.map((node) => ({ do: "keep-aside", node, stamp: 77 })),
    );
    expect(listPreserveSteps(null)).toEqual([]);
  });

  it("has the Sentinels promote the forced node when they name another", () => {
    const steps = plan(topology, { records: createRecords(topology, true), force: "redis-slave-1" }).map(
      summarizeStep,
    );
    expect(steps.filter((each) => each.includes("by force"))).toEqual([]);
    expect(steps.indexOf("promote-only redis-slave-1")).toBeGreaterThan(steps.indexOf("start redis-slave-3"));
    expect(steps.indexOf("promote-only redis-slave-1")).toBeLessThan(steps.indexOf("await settled"));
  });

  it("starts a forced node that waits already once more, so that it hears of it", () => {
    const processes = [...topology.sentinel.nodes, ...topology.redis.nodes].map(({ id }) =>
      createProcess(id, "waiting"),
    );
    const steps = plan(topology, {
      records: createRecords(topology, true),
      processes,
      force: "redis-master",
    }).map(summarizeStep);
    expect(steps).toContain("start redis-master by force");
  });
});

describe("what watches the cluster", () => {
  const createAuxService = (node: string, overrides: Partial<AuxServiceStatus>) =>
    createAuxServiceStatus({ ...createProcess(node, "stopped"), ...overrides });
  const auxServices = [
    createAuxService("redis-exporter-master", { state: "running", pid: 5 }),
    createAuxService("redis-prometheus", {}),
    createAuxService("redis-grafana", { missing: "there is none" }),
    createAuxService("redis-alertmanager", { blocked: "somebody has its port" }),
  ];

  it("is started where it can be, told of changes, and never waited for before the cluster is whole", () => {
    const steps = plan(topology, {
      auxServices,
      auxServiceChanges: [{ id: "redis-exporter-master", how: "restart" }],
    });
    const summaries = steps.map((step) => ("node" in step ? `${step.do} ${step.node}` : step.do));
    const serviceSteps = summaries.filter((each) => /companion|exporter|prometheus|grafana/.test(each));
    expect(serviceSteps).toEqual([
      "prepare-companions",
      "stop redis-exporter-master",
      "start-companion redis-exporter-master",
      "start-companion redis-prometheus",
      "await-companions",
    ]);
    expect(steps.at(-1)?.do).toBe("await-companions");
    expect(steps.find((step) => step.do === "want")).toMatchObject({
      nodes: expect.arrayContaining(["redis-prometheus", "redis-exporter-master"]),
    });
    expect(JSON.stringify(steps.find((step) => step.do === "want"))).not.toContain("grafana");
  });

  it("only reads its configuration again where that is enough", () => {
    const steps = plan(topology, {
      auxServices,
      auxServiceChanges: [{ id: "redis-exporter-master", how: "reload" }],
    });
    expect(steps).toContainEqual({ do: "reload-companion", node: "redis-exporter-master" });
    expect(steps.some((step) => step.do === "stop")).toBe(false);
  });
});
