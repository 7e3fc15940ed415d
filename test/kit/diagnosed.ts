import { expect } from "vitest";
import { diagnose } from "../../src/cluster/doctor/diagnose.ts";
import type { Diagnosis } from "../../src/cluster/doctor/diagnosis.ts";
import type { Examination, NodeExamined } from "../../src/cluster/doctor/examination.ts";
import type { Topology } from "../../src/topology/model.ts";
import { cluster, NOW, seedCluster } from "./cluster.ts";
import { examination } from "./examination.ts";

type Built = ReturnType<typeof cluster>;

export interface Look {
  built?: Built;
  master?: Partial<NodeExamined>;
  replica?: Partial<NodeExamined>;
  change?: Partial<Examination>;
  topology?: (topology: Topology) => Partial<Topology>;
}

export function diagnosed({ built = seedCluster(), master, replica, change, topology }: Look): Diagnosis[] {
  const nodes = { ...(master && { "redis-master": master }), ...(replica && { "redis-slave-1": replica }) };
  const whole = { ...built.topology, ...topology?.(built.topology) };
  return diagnose(whole, built.snapshot, examination(built, nodes, change));
}

/** The advice that every seed cluster gets. */
const ALWAYS: ReadonlySet<string> = new Set(["ONE_HOST", "NO_WRITE_FENCE", "VERSION_UNVERIFIED"]);

/** `warning SETTING_DRIFT redis-slave-1`, without what every cluster gets. */
export function seen(look: Look): string[] {
  return diagnosed(look)
    .filter(({ code }) => !ALWAYS.has(code))
    .map(({ code, severity, node }) => [severity, code, node ?? ""].join(" ").trim());
}

export function only(look: Look): Diagnosis {
  const found = diagnosed(look).filter(({ code }) => !ALWAYS.has(code));
  expect(found).toHaveLength(1);
  return found[0] as Diagnosis;
}

export const log = (message: string, agoMs = 5_000) => [{ time: NOW - agoMs, message }];
export const rates = (change: Partial<NonNullable<NodeExamined["rates"]>>) => ({
  seconds: 1,
  connections: 0,
  evicted: 0,
  readOnlyErrors: 0,
  written: 14,
  ...change,
});
export const settings = (change: Record<string, string>) => ({
  appendonly: "yes",
  save: "3600 1",
  port: "6379",
  "tcp-backlog": "511",
  "replica-priority": "100",
  ...change,
});

/** The seed's cluster of which the first replica, or the master, is as given. */
export const withReplica = (...args: [Parameters<Built["replica"]>[1]?, Parameters<Built["replica"]>[2]?]) =>
  cluster()
    .master("redis-master")
    .replica("redis-slave-1", ...args)
    .replica("redis-slave-2")
    .sentinels(3);
export const withMaster = (...args: [Parameters<Built["master"]>[1]?, Parameters<Built["master"]>[2]?]) =>
  cluster()
    .master("redis-master", ...args)
    .replica("redis-slave-1")
    .sentinels(3);

export const auth = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, auth: "acl" },
});
export const tls = (topology: Topology): Partial<Topology> => ({
  security: { ...topology.security, tls: { clients: "optional", own: null, dir: "/srv/app/tls" } },
});
