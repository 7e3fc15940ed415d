import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/topology-text.ts";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../../redis/access.ts";
import {
  assertPeersCompatible,
  classifyPeer,
  findActiveMaster,
  type ProbeResult,
  type RunningPeer,
} from "./running-peers.ts";

const [node] = parseTestTopology("runtime: kubernetes").topology.redis.nodes;
const ACL = { username: "operator", password: "secret", tls: null };
const INFO = { info: "tcp_port:6379\r\nrole:slave\r\n" };
const [AUTH, CLOSED, TIMEOUT] = [{ error: "auth" }, { error: "closed" }, { error: "timeout" }] as const;

it.each<[string, ConnectionCredentials, ProbeResult, ProbeResult, RunningPeer["difference"] | undefined]>([
  ["the same settings", ACL, INFO, AUTH, null],
  ["the same TLS setting", { ...ACL, tls: {} }, INFO, CLOSED, null],
  ["an open default user next to the ACL users", ACL, INFO, INFO, null],
  ["another port", ACL, { info: "tcp_port:6380\r\n" }, AUTH, "port"],
  ["TLS", ACL, CLOSED, CLOSED, "tlsOn"],
  ["no TLS", { ...ACL, tls: {} }, TIMEOUT, AUTH, "tlsOff"],
  ["authentication", NO_CREDENTIALS, AUTH, AUTH, "authOn"],
  ["no ACL users", ACL, AUTH, INFO, "authOff"],
  ["no password", { ...ACL, username: null }, INFO, INFO, "authOff"],
  ["another password", ACL, AUTH, AUTH, "password"],
  ["no reply", ACL, TIMEOUT, TIMEOUT, undefined],
])("classifies a node with %s", (_, access, configured, anonymous, expected) => {
  expect(classifyPeer(node, access, configured, anonymous)?.difference).toBe(expected);
});

const createPeers = (...differences: RunningPeer["difference"][]) =>
  differences.map((difference) => ({ node, difference, isActiveMaster: false }));

it("refuses to start only if most running nodes differ", () => {
  expect(() => assertPeersCompatible([], true)).not.toThrow();
  expect(() => assertPeersCompatible(createPeers("password", null), true)).not.toThrow();
  expect(() => assertPeersCompatible(createPeers("tlsOn", "tlsOn", null), true)).toThrow(
    "2 of 3 running nodes: redis-0 uses TLS",
  );
});

it("starts the supervisor but no node if the password is rejected", () => {
  expect(() => assertPeersCompatible(createPeers("password"), false)).not.toThrow();
  expect(() => assertPeersCompatible(createPeers("password"), true)).toThrow("rejects the password");
});

it("finds the master only if exactly one has a replica", () => {
  const createMaster = (replicas: number) =>
    classifyPeer(
      node,
      ACL,
      { info: `tcp_port:6379\r\nrole:master\r\nconnected_slaves:${replicas}\r\n` },
      AUTH,
    )!;
  expect(findActiveMaster([createMaster(0), createMaster(2)])).toBe(node);
  expect(findActiveMaster([createMaster(0)])).toBeNull();
  expect(findActiveMaster([createMaster(1), createMaster(1)])).toBeNull();
});
