import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createContext } from "../../engine/context.ts";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { MasterAddressPoller } from "./drill-observer.ts";

const OLD = { host: "127.0.0.1", port: 6379 };
const NEW = { host: "127.0.0.1", port: 6381 };

function createPoller(): MasterAddressPoller {
  const runtime = {} as Runtime; // The tests record addresses directly, so no Sentinel is queried.
  return new MasterAddressPoller(createContext(buildDefaultCluster().topology, runtime, NO_SECRETS));
}

it("returns no master until a majority reports the same address", () => {
  const poller = createPoller();
  expect(poller.getMajorityAddress()).toBeNull();
  poller.record("redis-sentinel-1", OLD);
  expect(poller.getMajorityAddress()).toBeNull();
  poller.record("redis-sentinel-2", OLD);
  expect(poller.getMajorityAddress()).toEqual(OLD);
});

it("tracks the majority, and lists the most recently reported address first", () => {
  const poller = createPoller();
  for (const sentinel of ["redis-sentinel-1", "redis-sentinel-2", "redis-sentinel-3"])
    poller.record(sentinel, OLD);
  poller.record("redis-sentinel-2", NEW);
  expect(poller.getMajorityAddress()).toEqual(OLD);
  expect(poller.listCandidates()).toEqual([NEW, OLD]);
  poller.record("redis-sentinel-3", NEW);
  expect(poller.getMajorityAddress()).toEqual(NEW);
  poller.record("redis-sentinel-1", OLD); // A repeated address does not change the order.
  expect(poller.listCandidates()).toEqual([NEW, OLD]);
});
