import { expect, it, onTestFinished, vi } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { systemClock } from "../../base/clock.ts";
import { mapNodes } from "../../config/topology.ts";
import { createContext } from "../../engine/context.ts";
import { parseSentinelEvent } from "../../redis/sentinel-events.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { RoleLabelUpdater } from "./role-label-updater.ts";

const cluster = createClusterBuilder().master("redis-0").replica("redis-1").sentinels(3);
const SWITCH_MASTER = parseSentinelEvent("+switch-master", "cache 127.0.0.1 1 127.0.0.1 2");
const SUPERVISOR_ADDRESS = "10.0.0.7";
const CLIENTS = [
  "id=1 addr=10.0.0.70:4001 name= user=app",
  "id=2 addr=10.0.0.8:4002 name= user=operator",
  "id=3 addr=10.0.0.9:4003 name=sentinel-1a2b-cmd user=default",
  `id=4 addr=${SUPERVISOR_ADDRESS}:4004 name= user=default`,
].join("\n");

/** Starts an updater for pods on which redis-0 has the master label, although the Sentinels report redis-1. */
async function setUp(formerMasterRole = "slave") {
  const sentinels = { master: "redis-1" };
  const commands: string[] = [];
  const server = await FakeRedis.start((command, args) => {
    commands.push([command, ...args].join(" "));
    if (command === "ROLE") return [formerMasterRole];
    if (command === "CLIENT") return args[0] === "LIST" ? CLIENTS : 1;
    const { host, port } = cluster.getAddress(sentinels.master);
    if (args[0] === "GET-MASTER-ADDR-BY-NAME") return [host, String(port)];
    return ["name", "cache", "ip", host, "port", String(port), "flags", "master", "config-epoch", "1"];
  });
  const topology = mapNodes(cluster.topology, (node) => ({ ...node, connectAddress: server.address }));
  const clock = { ...systemClock, sleep: async () => {} };
  const labels = new Map<string, string | null>([
    ["redis-0", "master"],
    ["redis-1", "replica"],
  ]);
  const setRoleLabel = vi.fn<(node: string, role: string | null) => Promise<void>>(
    async (node, role) => void labels.set(node, role),
  );
  const updater = new RoleLabelUpdater(
    { ...createContext(topology, createFakeRuntime(), NO_SECRETS), clock },
    {
      listRoleLabels: async () => new Map(labels),
      setRoleLabel,
      getSupervisorAddress: async () => SUPERVISOR_ADDRESS,
    },
  );
  onTestFinished(() => {
    updater.close();
    return server.stop();
  });
  const listCommands = (prefix: string) => commands.filter((command) => command.startsWith(prefix));
  return { updater, sentinels, labels, setRoleLabel, listCommands };
}

it("removes the old master's label before it labels the announced master", async () => {
  const { updater, setRoleLabel } = await setUp();
  await updater.onSentinelEvent(SWITCH_MASTER);
  expect(setRoleLabel.mock.calls).toEqual([
    ["redis-0", null],
    ["redis-1", "master"],
  ]);
});

it("does not label the new master while another pod has the label", async () => {
  const { updater, setRoleLabel } = await setUp();
  setRoleLabel.mockResolvedValue(); // as if another updater had restored the label
  await updater.onSentinelEvent(SWITCH_MASTER);
  expect(setRoleLabel.mock.calls).toEqual([["redis-0", null]]);
});

it("does not label a master that was replaced during a slow request to the Kubernetes API", async () => {
  const { updater, sentinels, labels, setRoleLabel } = await setUp();
  const updateLabels = vi.spyOn(updater as unknown as { updateLabels(): Promise<void> }, "updateLabels");
  let secondEvent = Promise.resolve();
  setRoleLabel.mockImplementationOnce(async (node, role) => {
    sentinels.master = "redis-0";
    secondEvent = updater.onSentinelEvent(SWITCH_MASTER);
    await vi.waitUntil(() => updateLabels.mock.calls.length === 2, 10_000);
    labels.set(node, role);
  });
  await updater.onSentinelEvent(SWITCH_MASTER);
  await secondEvent;
  expect(setRoleLabel.mock.calls).toEqual([
    ["redis-0", null],
    ["redis-0", "master"],
  ]);
});

it("ignores a snapshot from before the announcement, and applies a later one", async () => {
  const { updater, labels } = await setUp();
  const observedAt = Date.now();
  await updater.onSentinelEvent(SWITCH_MASTER);
  await updater.applySnapshot({ ...cluster.snapshot, observedAt });
  expect([...labels.values()]).toEqual([null, "master"]);
  await updater.applySnapshot({ ...cluster.snapshot, observedAt: Date.now() + 60_000 });
  expect([...labels.values()]).toEqual(["master", "replica"]);
});

it.each([
  ["slave", ["CLIENT KILL ID 1"]],
  ["master", []],
])("if the former master reports the role %s, sends it %j", async (role, expected) => {
  const { updater, listCommands } = await setUp(role);
  await updater.onSentinelEvent(SWITCH_MASTER);
  await vi.waitUntil(() => listCommands("CLIENT LIST").length === 3, 10_000);
  expect([...new Set(listCommands("CLIENT KILL"))]).toEqual(expected);
});
