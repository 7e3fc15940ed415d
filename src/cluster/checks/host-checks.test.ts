import { describe, expect, it } from "vitest";
import { buildHostsSnapshot } from "../../../test/support/fixtures/hosts-snapshot.ts";
import { evaluateDiscovery, evaluateFailover, planWriteProbe } from "../availability/availability.ts";
import { createSnapshotWithTopology } from "../cluster-view.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { checkSentinelsResponsive } from "../preconditions/preconditions.ts";
import { toHostsJson } from "../status/status-json.ts";
import { markObserverStarved } from "./starvation-checks.ts";

function listProblems(...faults: Parameters<typeof buildHostsSnapshot>) {
  const { topology, snapshot } = buildHostsSnapshot(...faults);
  return evaluateFindings(topology, snapshot).filter(({ severity }) => severity !== "info");
}

describe("a starved observer", () => {
  const observe = (...faults: Parameters<typeof buildHostsSnapshot>) => {
    const { topology, snapshot } = buildHostsSnapshot(...faults);
    return { topology, snapshot: markObserverStarved(snapshot) };
  };

  it("reports nothing while every server replies", () => {
    const { topology, snapshot } = observe();
    expect(evaluateFindings(topology, snapshot)).toEqual([]);
  });

  it.each([{ a: "lost" }, { b: "lost", c: "lost" }] as const)("reports %o as one overload", (faults) => {
    const { topology, snapshot } = observe(faults);
    expect(evaluateFindings(topology, snapshot).map(({ code }) => code)).toEqual(["HOST_OVERLOADED"]);
    expect(planWriteProbe(snapshot)).toMatchObject({ answer: { ok: null } });
    expect(evaluateFailover(topology, snapshot).ok).not.toBe(false);
  });

  it("still probes a master that replies", () => {
    expect(planWriteProbe(observe({ c: "lost" }).snapshot)).toHaveProperty("master");
  });

  it("still reports a lost quorum if the Sentinels refuse connections", () => {
    const { topology, snapshot } = buildHostsSnapshot({ c: "lost" });
    const sentinels = snapshot.sentinels.map((each) => ({
      ...each,
      up: false,
      queryFailure: "rejected" as const,
    }));
    const quorum = { ok: false, needed: 2, reachable: 0 };
    const findings = evaluateFindings(
      topology,
      markObserverStarved({ ...snapshot, sentinels, quorum, master: null }),
    );
    expect(findings.map(({ code }) => code)).toEqual(
      expect.arrayContaining(["HOST_OVERLOADED", "NO_QUORUM"]),
    );
  });
});

describe("findings about hosts", () => {
  it("reports nothing about placement when three hosts are healthy", () => {
    const { topology, snapshot } = buildHostsSnapshot();
    expect(evaluateFindings(topology, snapshot)).toEqual([]);
  });

  it("reports a lost replica host once, without findings about its nodes", () => {
    expect(listProblems({ c: "lost" })).toMatchObject([
      {
        code: "HOST_UNREACHABLE",
        message:
          "host c is unreachable, and the state of redis-c and redis-sentinel-c is unknown: no reply from its agent",
        action: expect.stringContaining("--exclude-host c"),
      },
    ]);
  });

  it("reports outdated hosts in one warning", () => {
    const { topology, snapshot } = buildHostsSnapshot();
    expect(evaluateFindings(topology, { ...snapshot, outdatedHosts: new Set(["a", "c"]) })).toMatchObject([
      {
        code: "HOST_OUTDATED",
        severity: "warning",
        message: expect.stringContaining("hosts a, c"),
        action: "run vedette up from a workstation",
      },
    ]);
  });

  it("also says that a failover follows when the lost host has the master", () => {
    expect(listProblems({ a: "lost" })).toMatchObject([
      { code: "HOST_UNREACHABLE" },
      { code: "MASTER_DOWN", message: expect.stringContaining("will promote a replica") },
    ]);
  });

  it("names the way out when the master's host is lost and all replicas have restarted", () => {
    const { topology, snapshot } = buildHostsSnapshot({ a: "lost" });
    const nodes = snapshot.nodes.map((node) => ({ ...node, priority: 0 }));
    expect(
      evaluateFindings(topology, { ...snapshot, nodes }).find(({ code }) => code === "MASTER_DOWN"),
    ).toMatchObject({
      message: expect.stringContaining("the cluster is waiting for host a"),
      action: expect.stringContaining("vedette up --force-master NODE --exclude-host a"),
    });
  });

  it("reports only the agent when the host's node and Sentinel reply", () => {
    expect(listProblems({ b: "agent-down" })).toMatchObject([
      {
        code: "AGENT_DOWN",
        severity: "warning",
        action: expect.stringContaining(
          "on host b, run sudo systemctl restart vedette-agent@mymaster.service vedette-server-agent@mymaster.service",
        ),
      },
    ]);
  });

  it("advises systemctl start for each stopped unit", () => {
    expect(listProblems({ b: "units-stopped" }).map(({ code, action }) => `${code}: ${action}`)).toEqual([
      "NODE_DOWN: on host b, run sudo systemctl start vedette-redis@mymaster.service",
      "SENTINEL_DOWN: on host b, run sudo systemctl start vedette-sentinel@mymaster.service",
      "SUPERVISOR_DOWN: on host b, run sudo systemctl start vedette-supervisor@mymaster.service",
    ]);
  });

  it("advises systemctl start first when hosts that refuse connections cost the quorum", () => {
    const problems = listProblems({ b: "refusing", c: "refusing" });
    expect(problems.map(({ code }) => code)).toEqual(["HOST_UNREACHABLE", "HOST_UNREACHABLE", "NO_QUORUM"]);
    for (const { action } of problems)
      expect(action).toMatch(/^on host ., run sudo systemctl start vedette@/);
  });

  it("names the command that provisions a reinstalled host, which refuses connections and has no units", () => {
    expect(listProblems({ b: "refusing" })[0]?.action).toContain(
      "reinstalled, run vedette up from a workstation",
    );
  });

  it("answers unknown, and reports only the isolation, when a majority of the hosts is silent", () => {
    const faults = { b: "lost", c: "lost" } as const;
    const { topology, snapshot } = buildHostsSnapshot(faults);
    expect(listProblems(faults).map(({ code }) => code)).toEqual(["HOST_ISOLATED"]);
    const unknown = { ok: null, reason: expect.stringContaining("this host cannot see the cluster") };
    expect(planWriteProbe(snapshot)).toMatchObject({ answer: unknown });
    expect(evaluateDiscovery(topology, snapshot)).toEqual(unknown);
    expect(evaluateFailover(topology, snapshot)).toEqual(unknown);
  });

  it("refuses a pause when a Sentinel on a lost host may be running", () => {
    const { topology, snapshot } = buildHostsSnapshot({ c: "lost" });
    const refusal = checkSentinelsResponsive(createSnapshotWithTopology(topology, snapshot));
    expect(refusal?.next).toBe("bring host c back, then pause again");
  });

  it("lists each host's state and supervisor in the JSON output", () => {
    const { topology, snapshot } = buildHostsSnapshot({ b: "agent-down", c: "lost" });
    expect(toHostsJson(topology, snapshot).map(({ state, supervisor }) => [state, supervisor])).toEqual([
      ["up", "running"],
      ["agent-down", "unknown"],
      ["unreachable", "unknown"],
    ]);
  });
});
