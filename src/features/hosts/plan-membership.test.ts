import { describe, expect, it } from "vitest";
import { renderAdvice } from "../../base/remedy.ts";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { toStatusJson } from "../../cluster/status/status-json.ts";
import { selectAgentKey } from "./agent-key.ts";
import { parseDeployedConfig } from "./deployed-config.ts";
import { parseHostFacts, type InspectedHost } from "./host-facts.ts";
import {
  checkRemovalSafe,
  checkSingleHostChange,
  getExclusionAdvice,
  getRemovalWriteWarning,
  hasMembershipChange,
  isRemovalStarted,
  planMembershipChange,
} from "./plan-membership.ts";

const OLD_KEY = `${"1".repeat(16)}${"a".repeat(48)}\n`;
const NEW_KEY = `${"1".repeat(16)}${"b".repeat(48)}\n`;

/** Parses a list such as `a b c'`, in which `c'` has another address and `c*` is a witness. */
function parseHosts(list: string, settings = "") {
  const hosts = list.split(" ").map((text) => ({
    ssh: text[0],
    address: `10.0.${text.includes("'") ? 1 : 0}.${text.charCodeAt(0)}`,
    witness: text.includes("*"),
  }));
  return parseDeployedConfig("mymaster", `hosts: ${JSON.stringify(hosts)}\n${settings}`);
}

/** @param list the hosts in its copy of the configuration, or null for a new machine */
function createHost(name: string, list: string | null, key = OLD_KEY): InspectedHost {
  const facts = parseHostFacts(list === null ? "" : `content agent.key ${btoa(key)}`, 0, 0);
  return { name, facts, deployed: list === null ? null : parseHosts(list) };
}

/** Plans an edit of a cluster whose hosts all have the old list. */
function planEdit(before: string, after: string) {
  const isOld = (text: string) =>
    before.split(" ").some((old) => old.replace("*", "") === text.replace("*", ""));
  const hosts = after.split(" ").map((text) => createHost(text.charAt(0), isOld(text) ? before : null));
  return planMembershipChange(parseHosts(after).hosts, hosts);
}

const listNames = (hosts: readonly { name: string }[]) => hosts.map(({ name }) => name).join(" ");

describe("planMembershipChange", () => {
  it.each([
    ["a b c d", "d", "", ""],
    ["a b", "", "c", ""],
    ["a b d", "d", "c", ""],
    ["a b c'", "c", "c", ""],
    ["a b c*", "", "", "c"],
  ])("allows the edit from a b c to %s", (after, ...expected) => {
    const change = planEdit("a b c", after);
    expect([change.added, change.removed, change.newWitnesses].map(listNames)).toEqual(expected);
    expect(change.isStarted).toBe(false);
    expect(checkSingleHostChange(change)).toBeNull();
  });

  it.each([
    ["a b c", "a b c d e", "adds hosts d, e at once"],
    ["a b c d e", "a b c", "removes hosts d, e at once"],
  ])("refuses the edit from %s to %s", (before, after, reason) => {
    expect(checkSingleHostChange(planEdit(before, after))?.reason).toContain(reason);
  });

  it.each([
    ["a new cluster", "a b c", [null, null, null]],
    ["a wiped host", "a b c", ["a b c", "a b c", null]],
    ["a new address of the same machine", "a b c'", ["a b c", "a b c", "a b c"]],
  ])("finds no change for %s", (_, after, lists) => {
    const hosts = lists.map((list, index) => createHost("abc".charAt(index), list));
    expect(hasMembershipChange(planMembershipChange(parseHosts(after).hosts, hosts))).toBe(false);
  });
});

describe("selectAgentKey", () => {
  const selectKey = (list: string, ...hosts: InspectedHost[]) =>
    selectAgentKey(hosts, planMembershipChange(parseHosts(list).hosts, hosts).removed);

  it("keeps the key when a host is added", () => {
    expect(selectKey("a b c", createHost("c", null), createHost("a", "a b"), createHost("b", "a b"))).toBe(
      OLD_KEY,
    );
  });

  it("replaces the key, but not the cluster's ID in it, when a host is removed", () => {
    const key = selectKey("a b", createHost("a", "a b c"), createHost("b", "a b c"));
    expect(key).toMatch(/^1{16}[\da-f]{48}\n$/);
    expect(key).not.toBe(OLD_KEY);
  });

  it("does not copy a damaged key to the other hosts", () => {
    expect(selectKey("a b", createHost("a", "a b", OLD_KEY.slice(0, 20)), createHost("b", "a b"))).toBe(
      OLD_KEY,
    );
  });

  it("continues an interrupted removal with the key that it has deployed", () => {
    expect(selectKey("a b", createHost("a", "a b c"), createHost("b", "a b", NEW_KEY))).toBe(NEW_KEY);
  });

  it.each(["a b", "a b c"])(
    "never takes the key of a removed host that is added again (others list %s)",
    (list) => {
      const others = [createHost("a", list, NEW_KEY), createHost("b", list, NEW_KEY)];
      expect(selectKey("a b c", createHost("c", "a b c"), ...others)).toBe(NEW_KEY);
    },
  );
});

describe("the checks before a removal", () => {
  const buildCluster = () =>
    createClusterBuilder().master("redis-a").replica("redis-b").sentinel("redis-sentinel-a");
  const getStatus = ({ topology, snapshot, availability }: ReturnType<typeof buildCluster>) =>
    toStatusJson(topology, snapshot, [], availability);
  const healthy = getStatus(buildCluster().replica("redis-c"));

  it("allows removing a replica's host that can be stopped, or that is down", () => {
    expect(checkRemovalSafe(planEdit("a b c", "a b"), [], healthy)).toBeNull();
    expect(
      checkRemovalSafe(planEdit("a b c", "a b"), ["c"], getStatus(buildCluster().down("redis-c"))),
    ).toBeNull();
  });

  it.each(["b c", "a* b c", "a' b c"])("refuses to remove the master with the edit %s", (after) => {
    expect(checkRemovalSafe(planEdit("a b c", after), [], healthy)?.reason).toBe("redis-a is the master");
  });

  it("are not skipped for an outdated file that matches a host which missed an addition", () => {
    const hosts = [createHost("a", "a b c d"), createHost("b", "a b c d"), createHost("c", "a b c")];
    const change = planMembershipChange(parseHosts("a b c").hosts, hosts);
    expect([isRemovalStarted(change, []), isRemovalStarted(change, ["d"])]).toEqual([false, true]);
  });

  it("refuses while there is no master", () => {
    const refusal = checkRemovalSafe(planEdit("a b c", "a b"), ["c"], { ...healthy, master: null });
    expect(refusal?.reason).toContain("the newest data may be only on redis-c");
  });

  it("refuses to remove a host that runs but cannot be stopped", () => {
    expect(checkRemovalSafe(planEdit("a b c", "a b"), ["c"], healthy)?.reason).toContain(
      "its nodes still run",
    );
  });

  it("warns only if too few replicas remain for the durability level", () => {
    const [topology, change] = [parseHosts("a c d", "durability: fenced"), planEdit("a b c", "a c d")];
    expect(getRemovalWriteWarning(topology, change, healthy)).toBeNull();
    expect(getRemovalWriteWarning(topology, change, getStatus(buildCluster()))).toContain(
      "0 replicas remain",
    );
  });
});

describe("getExclusionAdvice", () => {
  const getAdvice = (configured: string, connected: string, members: string) => {
    const parse = (list: string) => list.split(" ").map((name) => ({ name }));
    return getExclusionAdvice(parse(configured), parse(connected), parse(members));
  };

  it("names every member that is not connected", () => {
    expect(renderAdvice(getAdvice("a b c d e", "a b c", "a b c d e") ?? "")).toContain(
      "add --exclude-host d --exclude-host e;",
    );
  });

  it.each([
    ["a host that has not joined", "a b x", "a b"],
    ["the loss of a majority", "a b c", "a"],
    ["hosts that are all connected", "a b c", "a b c"],
  ])("gives no advice for %s", (_, configured, connected) => {
    expect(getAdvice(configured, connected, "a b c")).toBeNull();
  });
});
