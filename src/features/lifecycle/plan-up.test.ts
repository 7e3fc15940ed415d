import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createAuxServiceStatus,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { VedetteError } from "../../base/errors.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import type { Topology } from "../../config/topology.ts";
import { planUp, type UpPlanInputs } from "./plan-up.ts";
import type { Step } from "../../engine/steps.ts";

const MASTER = { host: "127.0.0.1", port: 6379 };

function createRecords(topology: Topology, known: boolean): ClusterOnDiskState {
  return {
    redis: topology.redis.nodes.map(({ id }, index) => ({
      node: id,
      hasConfig: known,
      replicaOf: index === 0 || !known ? null : MASTER,
      hasData: known,
      orphanedData: null,
      format: null,
      dataId: null,
      epoch: 0,
    })),
    sentinels: topology.sentinel.nodes.map(({ id }) => ({
      node: id,
      hasConfig: known,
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
    supervisor: true,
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
  return { node, state, pid, startedAt: null, reason: null, shouldRun: true, isInBackoff: false };
}

/** Formats a step briefly, such as `start redis-master`, `start redis-master by force` or `await settled`. */
function summarizeStep(step: Step): string {
  if (step.do === "start") return `start ${step.node}${step.force ? " by force" : ""}`;
  if (step.do === "await") return `await ${step.condition}`;
  return "node" in step ? `${step.do} ${step.node}` : step.do;
}

const { topology } = buildDefaultCluster();

it.each([
  [
    "restores the save points of a node that has outlived all Sentinels",
    [],
    ["restore-save-points redis-slave-1"],
  ],
  ["leaves the save points alone while a Sentinel is running", ["redis-sentinel-3"], []],
])("%s", (_, sentinels, expected) => {
  const processes = ["redis-slave-1", ...sentinels].map((id) => createProcess(id, "running"));
  const steps = plan(topology, { processes, records: createRecords(topology, true) });
  expect(steps.filter((step) => step.do === "restore-save-points").map(summarizeStep)).toEqual(expected);
});

describe("first start", () => {
  it("prepares all configurations, then starts the Sentinels, the master and the replicas", () => {
    const steps = plan(topology);
    const nodes = ["redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3"];
    const sentinels = ["redis-sentinel-1", "redis-sentinel-2", "redis-sentinel-3"];
    expect(steps.map(summarizeStep)).toEqual([
      "bind-state-dir",
      ...[...sentinels, ...nodes].map((id) => `prepare ${id}`),
      "set-desired-state",
      ...sentinels.map((id) => `start ${id}`),
      "start-supervisor",
      "await sentinels-reachable",
      "shorten-info-period",
      ...nodes.map((id) => `start ${id}`),
      "await-supervisor",
      "await settled",
      "set-periods",
      "set-down-after",
    ]);
    expect(steps.find((step) => step.do === "set-desired-state")).toMatchObject({
      nodes: [...sentinels, ...nodes],
      up: true,
    });
    expect(steps.find((step) => step.do === "prepare")).toMatchObject({
      initialMaster: { master: MASTER, epoch: 0 },
    });
  });

  it("works with one node and one Sentinel", () => {
    const small = createClusterBuilder().master("redis-master").sentinels(1).topology;
    const starts = plan(small)
      .filter((step) => step.do === "start")
      .map(summarizeStep);
    expect(starts).toEqual(["start redis-sentinel-1", "start redis-master"]);
  });

  it("does not start the supervisor if it is disabled", () => {
    expect(plan(topology, { supervisor: false }).map(summarizeStep)).not.toContain("start-supervisor");
  });
});

describe("up on a running cluster", () => {
  const all = [...topology.sentinel.nodes, ...topology.redis.nodes].map(({ id }) => id);
  const createProcesses = (except: Record<string, "waiting" | "stopped"> = {}) =>
    all.map((id) => createProcess(id, except[id] ?? "running"));
  const existingRecords = createRecords(topology, true);

  it("starts only the stopped nodes", () => {
    const steps = plan(topology, {
      records: existingRecords,
      processes: createProcesses({ "redis-slave-2": "stopped" }),
    });
    expect(steps.map(summarizeStep).filter((each) => /^(start|prepare) /.test(each))).toEqual([
      "prepare redis-slave-2",
      "start redis-slave-2",
    ]);
  });

  it("starts the master that the Sentinels recorded before the other nodes", () => {
    const recordedMaster = { host: "127.0.0.1", port: 6381 };
    const after: ClusterOnDiskState = {
      ...existingRecords,
      sentinels: existingRecords.sentinels.map((each) => ({ ...each, master: recordedMaster, epoch: 1 })),
    };
    const steps = plan(topology, { records: after });
    expect(steps.filter((step) => step.do === "start").map(summarizeStep)[3]).toBe("start redis-slave-2");
  });

  it("reconfigures running servers, but not nodes that are waiting or stopped", () => {
    const steps = plan(topology, {
      records: existingRecords,
      processes: createProcesses({ "redis-slave-1": "waiting", "redis-slave-2": "stopped" }),
      changed: ["redis-master", "redis-slave-1", "redis-slave-2", "redis-sentinel-1"],
    });
    expect(steps.filter((step) => step.do === "reconfigure")).toEqual([
      { do: "reconfigure", nodes: ["redis-master", "redis-sentinel-1"] },
    ]);
  });

  it("stops nodes removed from the topology after the others have started", () => {
    const steps = plan(topology, { records: existingRecords, droppedNodes: ["redis-slave-9"] }).map(
      summarizeStep,
    );
    expect(steps.indexOf("stop redis-slave-9")).toBeGreaterThan(steps.indexOf("start redis-slave-3"));
    expect(steps.indexOf("stop redis-slave-9")).toBeLessThan(steps.indexOf("await settled"));
  });

  it("resets the Sentinels after nodes are removed, unless failover is paused", () => {
    const resets = (overrides: Partial<UpPlanInputs>) =>
      plan(topology, { records: existingRecords, ...overrides })
        .map(summarizeStep)
        .filter((each) => each.startsWith("reset-sentinel"));
    expect(resets({ droppedNodes: ["redis-slave-9"] })).toHaveLength(topology.sentinel.nodes.length);
    expect(resets({ droppedNodes: ["redis-slave-9"], paused: true })).toEqual([]);
    expect(resets({})).toEqual([]);
  });
});

describe("up when the master is ambiguous", () => {
  const sentinelStateLost: ClusterOnDiskState = {
    ...createRecords(topology, true),
    sentinels: topology.sentinel.nodes.map(({ id }) => ({
      node: id,
      hasConfig: false,
      master: null,
      epoch: 0,
    })),
  };
  const conflicting: ClusterOnDiskState = {
    ...sentinelStateLost,
    redis: sentinelStateLost.redis.map((each, index) =>
      index < 2 ? { ...each, replicaOf: null } : { ...each, hasConfig: false },
    ),
  };

  it("throws with the records as evidence and suggests --force-master", () => {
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

  it("starts the forced node as master if no Sentinel has state", () => {
    const steps = plan(topology, { records: conflicting, force: "redis-slave-1" });
    const starts = steps.filter((step) => step.do === "start").map(summarizeStep);
    expect(starts.filter((each) => each.includes("force"))).toEqual(["start redis-slave-1 by force"]);
    expect(starts[3]).toBe("start redis-slave-1 by force");
    expect(steps.map(summarizeStep)).not.toContain("force-promotion redis-slave-1");
    expect(steps.find((step) => step.do === "prepare")).toMatchObject({
      initialMaster: { master: { port: 6380 } },
    });
  });

  it("resets a damaged start record only when a master is forced", () => {
    const damaged = createRecords(topology, true);
    damaged.redis = damaged.redis.map((each) =>
      each.node === "redis-slave-1" ? { ...each, epoch: null } : each,
    );
    const resets = (force: string | null) =>
      plan(topology, { records: damaged, force }).filter((step) => step.do === "reset-role");
    expect(resets("redis-master")).toEqual([{ do: "reset-role", node: "redis-slave-1" }]);
    expect(resets(null)).toEqual([]);
  });

  it("preserves the data of the other nodes only when a master is forced", () => {
    const listPreserveSteps = (force: string | null) =>
      plan(topology, { records: createRecords(topology, true), force }).filter(
        (step) => step.do === "link-aside",
      );
    const others = topology.redis.nodes.map(({ id }) => id).filter((id) => id !== "redis-slave-1");
    expect(listPreserveSteps("redis-slave-1")).toEqual(
      others.map((node) => ({ do: "link-aside", node, stamp: 77 })),
    );
    expect(listPreserveSteps(null)).toEqual([]);
  });

  it("asks the Sentinels to promote the forced node if they recorded a different master", () => {
    const steps = plan(topology, { records: createRecords(topology, true), force: "redis-slave-1" }).map(
      summarizeStep,
    );
    expect(steps.filter((each) => each.includes("by force"))).toEqual([]);
    expect(steps.indexOf("force-promotion redis-slave-1")).toBeGreaterThan(
      steps.indexOf("start redis-slave-3"),
    );
    expect(steps.indexOf("force-promotion redis-slave-1")).toBeLessThan(steps.indexOf("await settled"));
  });

  it("starts a forced node again if it is already waiting, so that the force takes effect", () => {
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

describe("auxiliary services", () => {
  const createAuxService = (node: string, overrides: Partial<AuxServiceStatus>) =>
    createAuxServiceStatus({ ...createProcess(node, "stopped"), ...overrides });
  const auxServices = [
    createAuxService("redis-exporter-master", { state: "running", pid: 5 }),
    createAuxService("redis-prometheus", {}),
    createAuxService("redis-grafana", { unavailableReason: "the binary was not found" }),
    createAuxService("redis-alertmanager", { portConflict: "its port is already in use" }),
  ];

  it("starts available services, applies changes, and waits for them only after the cluster settles", () => {
    const steps = plan(topology, {
      records: createRecords(topology, true),
      auxServices,
      auxServiceChanges: [{ id: "redis-exporter-master", action: "restart" }],
    });
    const summaries = steps.map((step) => ("node" in step ? `${step.do} ${step.node}` : step.do));
    const serviceSteps = summaries.filter((each) => /aux-service|exporter|prometheus|grafana/.test(each));
    expect(serviceSteps).toEqual([
      "prepare-aux-services",
      "stop redis-exporter-master",
      "start-aux-service redis-exporter-master",
      "start-aux-service redis-prometheus",
      "await-aux-services",
    ]);
    expect(steps.at(-1)?.do).toBe("await-aux-services");
    expect(steps.find((step) => step.do === "set-desired-state")).toMatchObject({
      nodes: expect.arrayContaining(["redis-prometheus", "redis-exporter-master"]),
    });
    expect(JSON.stringify(steps.find((step) => step.do === "set-desired-state"))).not.toContain("grafana");
  });

  it("starts Prometheus only after a new cluster has settled, but before a cluster that has run", () => {
    const isStartedEarly = (hasRun: boolean) => {
      const steps = plan(topology, { auxServices, records: createRecords(topology, hasRun) });
      const summaries = steps.map(summarizeStep);
      expect(summaries).toContain("start-aux-service redis-prometheus");
      return JSON.stringify(steps.slice(0, summaries.indexOf("await settled"))).includes("redis-prometheus");
    };
    expect([isStartedEarly(false), isStartedEarly(true)]).toEqual([false, true]);
  });

  it("reloads a service instead of restarting it if that is sufficient", () => {
    const steps = plan(topology, {
      auxServices,
      auxServiceChanges: [{ id: "redis-exporter-master", action: "reload" }],
    });
    expect(steps).toContainEqual({ do: "reload-aux-service", node: "redis-exporter-master" });
    expect(steps.some((step) => step.do === "stop")).toBe(false);
  });
});

describe("with nodes whose state is unknown", () => {
  const unknownNodes = ["redis-master", "redis-sentinel-1"];
  const processes = [...topology.sentinel.nodes, ...topology.redis.nodes].map(({ id }) => ({
    ...createProcess(id, "stopped"),
    ...(unknownNodes.includes(id) && { state: "unknown" as const }),
  }));

  /** Returns records in which only the given Sentinels, and the data nodes if there is one, have state. */
  function createPartialRecords(...sentinelsWithState: string[]): ClusterOnDiskState {
    const [full, empty] = [
      createRecords(topology, sentinelsWithState.length > 0),
      createRecords(topology, false),
    ];
    return {
      redis: full.redis.map((record, i) => (unknownNodes.includes(record.node) ? empty.redis[i]! : record)),
      sentinels: full.sentinels.map((record, i) =>
        sentinelsWithState.includes(record.node) ? record : empty.sentinels[i]!,
      ),
      positions: null,
      unknownNodes,
    };
  }

  it("starts the other nodes and plans nothing for the unknown ones", () => {
    const steps = plan(topology, {
      processes,
      records: createPartialRecords("redis-sentinel-2", "redis-sentinel-3"),
    });
    expect(steps.map(summarizeStep)).toContain("start redis-slave-1");
    expect(JSON.stringify(steps)).not.toMatch(/redis-master|redis-sentinel-1/);
  });

  it.each([[[]], [["redis-sentinel-2"]]])(
    "refuses to choose a master if only the Sentinels %j have state",
    (sentinels) => {
      expect(() => plan(topology, { processes, records: createPartialRecords(...sentinels) })).toThrow(
        "the state of redis-master, redis-sentinel-1 is unknown",
      );
    },
  );
});

it.each([
  ["running", false, ["redis-slave-1", "redis-master"]],
  ["running", true, ["redis-master", "redis-slave-1"]],
  ["stopped", false, ["redis-slave-1", "redis-master"]],
] as const)("keeps the AOF longest on a %s master when appendonly becomes %s", (state, appendOnly, nodes) => {
  const edited = structuredClone(topology);
  for (const node of edited.redis.nodes) node.appendOnly = appendOnly;
  const changed = nodes.toReversed();
  const processes = [...edited.sentinel.nodes, ...edited.redis.nodes].map(({ id }) =>
    createProcess(id, state),
  );
  const steps = plan(edited, {
    processes,
    records: createRecords(edited, true),
    changed,
    aofChanged: changed,
  });
  expect(steps.filter((step) => step.do === "reconfigure")).toEqual([{ do: "reconfigure", nodes }]);
  const summary = steps.map(summarizeStep);
  expect(summary.indexOf("reconfigure") > summary.indexOf("await settled")).toBe(state === "stopped");
});
