import { rmSync } from "node:fs";
import { expect, it } from "vitest";
import { InMemoryHosts } from "../../../test/support/fakes/in-memory-hosts.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import { createHostsRuntime } from "./hosts-runtime.ts";

it("keeps the cluster's ID when the cluster state is deleted everywhere and a host is rebuilt later", async () => {
  const hosts = new InMemoryHosts();
  hosts.intercept = async ({ method }, send) => (method === "stateDirectory.bind" ? undefined : send());
  const bindOn = async (name: string) => {
    const lease = await hosts.openStore(name).acquireLease("up", "change");
    const { stateDirectory } = createHostsRuntime(hosts.getTopology(name), NO_SECRETS);
    await stateDirectory.bind();
    await lease.release();
    return (await stateDirectory.getOrigin())?.id;
  };
  const id = await bindOn("a");
  expect(id).toBeDefined();
  for (const name of ["a", "b", "c"]) rmSync(hosts.getPaths(name).clusterState);
  await bindOn("b");
  hosts.wipe("a");
  expect(await bindOn("a")).toBe(id);
});
