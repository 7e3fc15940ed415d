import { expect, it } from "vitest";
import { parseTopology } from "../topology/load.ts";
import { asOfNow, type ForNow } from "./for-now.ts";

const { topology } = parseTopology("security: { auth: acl }", "/srv/app/vedette.yaml", "vedette.yaml");
const [sentinel] = topology.sentinel.nodes;
const [node] = topology.redis.nodes;
const NOW: ForNow = {
  now: 1000,
  pause: null,
  shutOut: null,
  keptOut: null,
  refusesScripts: false,
  oldWay: null,
};

it("a Sentinel that starts while the application is shut out refuses it, and nobody else", () => {
  const conf = "user default off\nuser app on #12 +ping\nuser application on #34\n";
  const next = (forNow: ForNow) => asOfNow(topology, sentinel, conf, forNow);
  expect(next(NOW)).toContain("\nuser app on #12 +ping\n");
  const shut = next({ ...NOW, shutOut: { since: 1, sentinels: [sentinel.id] } });
  expect(shut).toContain("\nuser app off #12 +ping\nuser application on #34\n");
  const leftBehind = { since: 1, sentinels: [sentinel.id] };
  expect(next({ ...NOW, now: 100_000, shutOut: leftBehind })).toContain("\nuser app on ");
});

it("a node that exited during a switchover starts with its configured ping period", () => {
  const conf = "port 6379\nrepl-ping-replica-period 3600\nhz 10\n";
  expect(asOfNow(topology, { ...node, directives: [] }, conf, NOW)).toBe("port 6379\nhz 10\n");
  const yaml = "redis: { config: { repl-ping-replica-period: 3 } }";
  const { topology: configured } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
  expect(asOfNow(configured, configured.redis.nodes[0], conf, NOW)).toBe(conf.replace("3600", "3"));
});

it("a node that starts while the application may run no scripts has its user without them", () => {
  const conf = "user default off\nuser app on #12 +@all\nuser backup on #34 +eval\n";
  expect(asOfNow(topology, node, conf, NOW)).toBe(conf);
  expect(asOfNow(topology, node, conf, { ...NOW, refusesScripts: true })).toBe(
    conf.replace("+@all", "+@all -@scripting"),
  );
});

it("a node that was killed since the application held all of them starts without it, and no other node", () => {
  const conf = "user default off\nuser app on #12 +@all\nuser backup on #34 +eval\n";
  const next = (nodes: string[], now = 2000) =>
    asOfNow(topology, node, conf, { ...NOW, now, keptOut: { since: 1000, nodes } });
  expect(next([node.id])).toBe(conf.replace("app on", "app off"));
  expect(next(["redis-slave-1"])).toBe(conf);
  expect(next([node.id], 100_000)).toBe(conf);
});
