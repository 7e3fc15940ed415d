import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { applyTemporaryConfigOverrides, type TemporaryConfigOverrides } from "./temporary-overrides.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/app/vedette.yaml", "vedette.yaml");
const [sentinel] = topology.sentinel.nodes;
const [node] = topology.redis.nodes;
const NO_OVERRIDES: TemporaryConfigOverrides = {
  now: 1000,
  pause: null,
  sentinelBlock: null,
  dataNodeBlock: null,
  scriptsDisabled: false,
  legacyAccess: null,
};

it("disables only the application user on a Sentinel that starts while that user is blocked", () => {
  const conf = "user default off\nuser app on #12 +ping\nuser application on #34\n";
  const render = (overrides: TemporaryConfigOverrides) =>
    applyTemporaryConfigOverrides(topology, sentinel, conf, overrides);
  expect(render(NO_OVERRIDES)).toContain("\nuser app on #12 +ping\n");
  const blocked = render({ ...NO_OVERRIDES, sentinelBlock: { since: 1, sentinels: [sentinel.id] } });
  expect(blocked).toContain("\nuser app off #12 +ping\nuser application on #34\n");
  const staleBlock = { since: 1, sentinels: [sentinel.id] };
  expect(render({ ...NO_OVERRIDES, now: 100_000, sentinelBlock: staleBlock })).toContain("\nuser app on ");
});

it("restores the configured ping period of a node that exited during a switchover", () => {
  const conf = "port 6379\nrepl-ping-replica-period 3600\nhz 10\n";
  expect(applyTemporaryConfigOverrides(topology, { ...node, directives: [] }, conf, NO_OVERRIDES)).toBe(
    "port 6379\nhz 10\n",
  );
  const yaml = "redis: { config: { repl-ping-replica-period: 3 } }";
  const { topology: configured } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  expect(applyTemporaryConfigOverrides(configured, configured.redis.nodes[0], conf, NO_OVERRIDES)).toBe(
    conf.replace("3600", "3"),
  );
});

it("denies scripting to the application user on a node that starts while scripts are disabled", () => {
  const conf = "user default off\nuser app on #12 +@all\nuser backup on #34 +eval\n";
  expect(applyTemporaryConfigOverrides(topology, node, conf, NO_OVERRIDES)).toBe(conf);
  expect(
    applyTemporaryConfigOverrides(topology, node, conf, { ...NO_OVERRIDES, scriptsDisabled: true }),
  ).toBe(conf.replace("+@all", "+@all -@scripting"));
});

it("disables the application user only on nodes that were killed because the application blocked all nodes", () => {
  const conf = "user default off\nuser app on #12 +@all\nuser backup on #34 +eval\n";
  const render = (nodes: string[], now = 2000) =>
    applyTemporaryConfigOverrides(topology, node, conf, {
      ...NO_OVERRIDES,
      now,
      dataNodeBlock: { since: 1000, nodes },
    });
  expect(render([node.id])).toBe(conf.replace("app on", "app off"));
  expect(render(["redis-slave-1"])).toBe(conf);
  expect(render([node.id], 100_000)).toBe(conf);
});
