import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { mapNodes } from "../../config/topology.ts";
import { NO_CREDENTIALS, type ConnectionCredentials } from "../../redis/access.ts";
import { NO_SECRETS, type Secrets } from "../interface/credentials.ts";
import {
  assertPeersCompatible,
  assertPodKeepsKeys,
  classifyPeer,
  findActiveMaster,
  probeRunningPeers,
  type ProbeResult,
  type RunningPeer,
} from "./running-peers.ts";

const [node] = parseTestTopology("runtime: kubernetes\nprofile: cache").topology.redis.nodes;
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

/**
 * Probes a server from a pod without TLS. Returns the first node's difference and the bytes that the server received.
 * @param reply the server's answer to any request, after which it closes the connection
 */
async function probeServer(reply: string | Buffer) {
  let received = "";
  const server = createServer((socket) =>
    socket
      .on("error", () => {})
      .once("data", (chunk) => {
        received += String(chunk);
        socket.end(reply);
      }),
  ).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const { topology } = parseTestTopology("runtime: kubernetes");
  const local = mapNodes(topology, (each) => ({ ...each, host: "127.0.0.1", port }));
  const secrets = { ...NO_SECRETS, passwords: { operator: "secret" } } as Secrets;
  const [peer] = await probeRunningPeers(local, secrets, null);
  return { difference: peer?.difference, received };
}

it.each([
  ["without an alert", ""],
  ["with an alert", Buffer.from("15030300020246", "hex")],
])("sends no plaintext password to a TLS node that closes the connection %s", async (_, reply) => {
  expect(await probeServer(reply)).toEqual({
    difference: "tlsOn",
    received: expect.not.stringContaining("secret"),
  });
});

it("sends the password to a node that asks for it in plaintext", async () => {
  expect(await probeServer("-NOAUTH Authentication required.\r\n")).toEqual({
    difference: "password",
    received: expect.stringContaining("secret"),
  });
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

it("refuses to start a pod whose new memory settings would evict the running master's keys", () => {
  const changes = [{ node, from: { maxMemoryBytes: 0, evictionPolicy: "noeviction" } }];
  const probeMaster = (maxmemory: number) => {
    const info = `# Server\r\ntcp_port:6379\r\n# Memory\r\nused_memory:300000000\r\nmaxmemory:${maxmemory}\r\nmaxmemory_policy:allkeys-lru\r\n# Replication\r\nrole:master\r\n`;
    return [classifyPeer(node, ACL, { info }, AUTH)!];
  };
  expect(() => assertPodKeepsKeys(probeMaster(0), changes)).toThrow(/evict up to 30.1 MiB/);
  expect(() => assertPodKeepsKeys(probeMaster(256 * 2 ** 20), changes)).not.toThrow();
  expect(() => assertPodKeepsKeys(probeMaster(0), [])).not.toThrow();
  expect(() => assertPodKeepsKeys([], changes)).not.toThrow();
});

it("refuses to start a pod that leaves noeviction until the master has left it, although the data fits", () => {
  const changes = [{ node, from: { maxMemoryBytes: 0, evictionPolicy: "noeviction" } }];
  const probeMaster = (policy: string) => {
    const info = `# Server\r\ntcp_port:6379\r\n# Memory\r\nused_memory:1000\r\nmaxmemory:0\r\nmaxmemory_policy:${policy}\r\n# Replication\r\nrole:master\r\n`;
    return [classifyPeer(node, ACL, { info }, AUTH)!];
  };
  expect(() => assertPodKeepsKeys(probeMaster("noeviction"), changes)).toThrow("from noeviction to");
  expect(() => assertPodKeepsKeys(probeMaster("allkeys-lru"), changes)).not.toThrow();
});
