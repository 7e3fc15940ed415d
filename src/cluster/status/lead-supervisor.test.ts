import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import {
  isLeadSupervisor,
  selectLeadHost,
  selectScheduledJobHost,
  shouldEndExpiredPause,
} from "./lead-supervisor.ts";
import type { Snapshot } from "../snapshot.ts";

const { topology } = parseTestTopology("hosts: [a, b, c]\n");

function createSnapshot(master: string | null, unreachable: string[], flags: string[] = []): Snapshot {
  const { snapshot } = buildDefaultCluster();
  return {
    ...snapshot,
    master: master === null ? null : { host: master, port: 6379, node: `redis-${master}` },
    sentinels: snapshot.sentinels.map((sentinel) => ({ ...sentinel, flags })),
    unreachableHosts: new Map(unreachable.map((name) => [name, "timeout"])),
  };
}

function withOutdated(snapshot: Snapshot, name: string): Snapshot {
  return { ...snapshot, outdatedHosts: new Set([name]) };
}

describe("selectLeadHost", () => {
  it.each([
    ["the master's host", createSnapshot("b", []), "b"],
    ["the master's host if only the master's process is down", createSnapshot("b", [], ["o_down"]), "b"],
    ["the master's host if only this observer cannot reach it", createSnapshot("b", ["b"], ["s_down"]), "b"],
    ["the first reachable host if the master's host is lost", createSnapshot("a", ["a"], ["o_down"]), "b"],
    ["the first reachable host if there is no master", createSnapshot(null, ["a"]), "b"],
    ["another host if the master's host is outdated", withOutdated(createSnapshot("a", []), "a"), "b"],
    ["no outdated host if there is no master", withOutdated(createSnapshot(null, []), "a"), "b"],
    ["no host on the minority side of a partition", createSnapshot("a", ["b", "c"]), null],
  ])("selects %s", (_, snapshot, expected) => {
    expect(selectLeadHost(topology, snapshot)).toBe(expected);
  });
});

describe("isLeadSupervisor", () => {
  it("is true only on the selected host", () => {
    const isLead = (localHost: string) =>
      isLeadSupervisor({ ...topology, localHost }, createSnapshot("b", []));
    expect(["a", "b", "c"].map(isLead)).toEqual([false, true, false]);
  });

  it("is true for the only supervisor of another runtime, even without a master", () => {
    expect(isLeadSupervisor(parseTestTopology("").topology, createSnapshot(null, []))).toBe(true);
  });
});

describe("selectScheduledJobHost", () => {
  it.each([
    ["a replica's host", createSnapshot("a", []), "abc", "b"],
    ["no host whose supervisor is stopped", createSnapshot("a", []), "ac", "c"],
    ["no unreachable host", createSnapshot("a", ["b"]), "abc", "c"],
    ["no outdated host", withOutdated(createSnapshot("b", []), "a"), "abc", "c"],
    ["the master's host if there is no other", createSnapshot("b", []), "b", "b"],
    ["no host on the minority side of a partition", createSnapshot("a", ["a", "c"]), "b", null],
  ])("selects %s", (_, snapshot, running, expected) => {
    const perHost = ["a", "b", "c"].map((hostName) => ({
      ...snapshot.supervisor,
      hostName,
      running: running.includes(hostName),
    }));
    const observed = { ...snapshot, supervisor: { ...snapshot.supervisor, perHost } };
    expect(selectScheduledJobHost(topology, observed)).toBe(expected);
  });
});

describe("shouldEndExpiredPause", () => {
  function listHosts(snapshot: Snapshot, supervisors: string[]): string[] {
    const perHost = supervisors.map((hostName) => ({ ...snapshot.supervisor, hostName }));
    const observed = { ...snapshot, supervisor: { ...snapshot.supervisor, perHost } };
    return supervisors.filter((localHost) => shouldEndExpiredPause({ ...topology, localHost }, observed));
  }

  it("leaves the pause to the lead while it runs", () => {
    expect(listHosts(createSnapshot("b", []), ["a", "b", "c"])).toEqual(["b"]);
  });

  it("lets the others stand in for a lost lead, unless they are outdated or in the minority", () => {
    expect(listHosts(createSnapshot("b", ["b"]), ["a", "c"])).toEqual(["a", "c"]);
    expect(listHosts(withOutdated(createSnapshot("b", ["b"]), "a"), ["a", "c"])).toEqual(["c"]);
    expect(listHosts(createSnapshot("b", ["b", "c"]), ["a"])).toEqual([]);
  });
});
