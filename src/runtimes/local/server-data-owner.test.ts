import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import { createLocalRuntime } from "./local-runtime.ts";

it("keeps a host from starting on the data that another cluster has left in its data directory", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-owner-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const openCluster = (name: string) => {
    const yaml = `hosts: [a, b, c]\nstateDir: ${dir}/${name}\nredis: { dataDir: ${dir}/data }`;
    return createLocalRuntime({ ...parseTestTopology(yaml).topology, localHost: "a" }, NO_SECRETS);
  };
  const [shop, cart] = [openCluster("shop"), openCluster("cart")];
  await shop.config.prepare("redis-a", { master: { host: "a", port: 6379 }, epoch: 0, bootstrap: false });
  expect(await shop.conflicts?.findStartBlockers([])).toEqual([]);
  expect(await cart.conflicts?.findStartBlockers([])).toEqual([
    expect.stringContaining(`${dir}/data/redis-a, which holds the data of another cluster`),
  ]);
});
