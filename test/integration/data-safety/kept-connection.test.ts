import { expect, it, onTestFinished } from "vitest";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const MASTER = "redis-master";
const OPTIONS = { timeoutMs: 30_000, intervalMs: 200 };

it("observes a node's files over one connection, which is replaced when it closes", async () => {
  const cluster = await LiveCluster.createAndStart("security: on\n");
  onTestFinished(() => cluster.destroy());
  const findObserver = async () => {
    const clients = String(await cluster.call(MASTER, "CLIENT", "LIST", "TYPE", "normal"));
    return /^id=(\d+) .* name=vedette-observer age=(?:[3-9]|\d\d+) idle=[01] .* cmd=echo /m.exec(
      clients,
    )?.[1];
  };
  const waitForLabel = async (keyCount: number) => {
    await cluster.call(MASTER, "SET", `key-${keyCount}`, "1");
    const hasCount = async () => {
      const label = await cluster.runtime.data.read(MASTER, "held/current/aof.label", 0, 200);
      return (await label.toArray()).join("").includes(` ${keyCount} master running`);
    };
    await waitFor(`the label counts ${keyCount} keys`, hasCount, OPTIONS);
  };
  const first = await waitFor("a kept connection", findObserver, OPTIONS);
  await waitForLabel(1);
  await cluster.call(MASTER, "CLIENT", "KILL", "ID", first);
  await waitForLabel(2);
  expect(await waitFor("a new kept connection", findObserver, OPTIONS)).not.toBe(first);
});
