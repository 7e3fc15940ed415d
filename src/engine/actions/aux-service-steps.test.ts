import { expect, it } from "vitest";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { InMemoryHosts } from "../../../test/support/fakes/in-memory-hosts.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { listProxyServices } from "../../config/aux-services.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createContext } from "../context.ts";
import { applyProxyOverrides } from "./aux-service-steps.ts";

it("holds the lease while it restarts the proxies on plain hosts", async () => {
  const { topology } = parseTestTopology("hosts: [a, b, c]\nproxy: on\n");
  const store = new InMemoryHosts().openStore("a");
  const ids = listProxyServices(topology).map(({ id }) => id);
  const calls: string[] = [];
  const record = (call: string) => void calls.push(store.lease === null ? `${call} without the lease` : call);
  const runtime = createFakeRuntime({
    store,
    stateDirectory: {
      getUnmigratedFormat: () => null,
      acquireLease: (name, kind) => store.acquireLease(name, kind),
    },
    logs: { listFiles: async () => [] },
    control: {
      stop: async (node) => {
        record(`stop ${node}`);
        return { node, outcome: "graceful", durationMs: 0 };
      },
    },
    auxServices: {
      getPendingChanges: async () => ids.map((id) => ({ id, action: "restart" })),
      prepare: async () => record("prepare"),
      start: async (id) => {
        record(`start ${id}`);
        return { pid: 1, alreadyRunning: false };
      },
    },
  });
  await applyProxyOverrides(createContext(topology, runtime, NO_SECRETS));
  expect(ids).toHaveLength(3);
  expect(calls).toEqual(["prepare", ...ids.flatMap((id) => [`stop ${id}`, `start ${id}`])]);
  expect(store.lease).toBeNull();
});
