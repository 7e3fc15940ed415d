import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { ProxySettings } from "../../config/settings/proxy-settings.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { areEndpointsAvailable, evaluateEndpoint, listClientEndpoints } from "./endpoint-availability.ts";
import type { AuxServiceStatus } from "../snapshot.ts";

const { topology, snapshot } = buildDefaultCluster();
const RUNNING = { state: "running", pid: 1, url: "redis://127.0.0.1:6400" } as const;
const STOPPED = { state: "stopped", pid: null } as const;

it.each<[string | null, Partial<AuxServiceStatus>[], string]>([
  [null, [RUNNING], "proxy probed"],
  [null, [{ ...RUNNING, url: "redis://127.0.0.1:7400" }], "proxy down"],
  [null, [STOPPED], "proxy down"],
  ["10.0.0.9", [{ ...RUNNING, hasVirtualIp: true }, STOPPED], "virtual-ip probed"],
  [
    "10.0.0.9",
    [
      { ...STOPPED, hasVirtualIp: true },
      { ...RUNNING, hasVirtualIp: false },
    ],
    "virtual-ip down",
  ],
  ["10.0.0.9", [{ state: "unknown", pid: null }], "virtual-ip unknown"],
])("with the virtual IP %s and the proxies %j: %s", (virtualIp, proxies, expected) => {
  const proxy = { virtualIp, writePort: 6400, bind: ["127.0.0.1"] } as unknown as ProxySettings;
  const auxServices = proxies.map((each) => ({ kind: "proxy", ...each }) as AuxServiceStatus);
  const endpoints = listClientEndpoints({ ...topology, proxy }, { ...snapshot, auxServices }, "redis-master")
    .filter(({ port }) => port === 6400)
    .map(({ kind, skip }) => `${kind} ${skip === undefined ? "probed" : skip.isDown ? "down" : "unknown"}`);
  expect(endpoints).toEqual([expected]);
});

it.each([
  ["closed", "ERR max number of clients reached", false, { ok: false, cause: "maxclients" }],
  ["refused", "connection refused", true, { ok: false, cause: "unreachable" }],
  ["timeout", "timed out", false, { ok: false, cause: "unreachable" }],
  ["timeout", "timed out", true, { ok: null, cause: null }],
  ["auth", "WRONGPASS", false, { ok: null, cause: null }],
] as const)("evaluates a probe that ends as %s (%s; starved: %s)", (kind, text, isStarved, expected) => {
  const [master] = listClientEndpoints(topology, snapshot, "redis-master");
  const answer = evaluateEndpoint(master!, new RedisError(kind, "SETRANGE", text), isStarved);
  expect(answer).toMatchObject(expected);
  expect(areEndpointsAvailable([evaluateEndpoint(master!, null, false), answer])).toBe(expected.ok);
});
