import { expect, it } from "vitest";
import { parseTopology } from "../../../config/load-topology.ts";
import { applyTemporaryConfigOverrides, type TemporaryConfigOverrides } from "./temporary-overrides.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/app/vedette.yaml", "vedette.yaml");
const [node] = topology.redis.nodes;
const NO_OVERRIDES: TemporaryConfigOverrides = {
  now: 1000,
  pause: null,
};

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
