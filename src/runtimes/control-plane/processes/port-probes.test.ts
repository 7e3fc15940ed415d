import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type AddressInfo, type Server } from "node:net";
import { setImmediate as waitForImmediate } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { afterEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { RedisNode } from "../../../config/topology.ts";
import { issueCertificateChain } from "../../../../test/support/tls/certificate-chain.ts";
import { probeConnect } from "../../../redis/connect-probe.ts";
import { describePortHolder, findPortConflicts } from "./port-probes.ts";

const servers: Server[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close()));

/** Listens on a random port and returns it. */
async function occupyPort(host = "127.0.0.1"): Promise<number> {
  const server = createServer().listen({ host, port: 0 });
  servers.push(server);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/** Returns a port that is free. */
async function findFreePort(): Promise<number> {
  const port = await occupyPort();
  const server = servers.pop();
  server?.close();
  if (server) await once(server, "close");
  return port;
}

function createNode(port: number, ...bind: string[]): RedisNode {
  const [first] = buildDefaultCluster().topology.redis.nodes;
  return { ...first, port, bind };
}

describe("port conflicts", () => {
  it("reports a port in use together with its owner", async () => {
    const port = await occupyPort();
    const [found, ...others] = await findPortConflicts([
      createNode(port, "127.0.0.1"),
      createNode(await findFreePort(), "127.0.0.1"),
    ]);
    expect(others).toEqual([]);
    expect(found).toMatchObject({ host: "127.0.0.1", error: expect.stringContaining("EADDRINUSE") });
    expect(found?.owner).toContain(`(pid ${process.pid})`);
  });

  it("detects conflicts for wildcard and optional bind addresses", async () => {
    const port = await occupyPort();
    expect(await findPortConflicts([createNode(port, "*")])).toMatchObject([{ host: "0.0.0.0" }]);
    expect(await findPortConflicts([createNode(port, "-127.0.0.1")])).toHaveLength(1);
  });

  it("finds no conflict between a node's own addresses, such as the Redis default `* -::*`", async () => {
    expect(await findPortConflicts([createNode(await findFreePort(), "*", "-::*")])).toEqual([]);
    expect(await findPortConflicts([createNode(await findFreePort(), "127.0.0.1", "-::1")])).toEqual([]);
  });

  it("reports a nonexistent address only if it is required", async () => {
    const port = await findFreePort();
    expect(await findPortConflicts([createNode(port, "-192.0.2.7")])).toEqual([]);
    expect(await findPortConflicts([createNode(port, "192.0.2.7")])).toMatchObject([
      { owner: null, error: expect.stringContaining("EADDRNOTAVAIL") },
    ]);
  });

  it("treats a port as free if it is released during the check", async () => {
    const port = await occupyPort();
    const conflicts = findPortConflicts([createNode(port, "127.0.0.1")]);
    const [server] = servers.splice(0);
    setImmediate(() => server?.close());
    expect(await conflicts).toEqual([]);
  });

  it("releases a free port after probing it", async () => {
    const port = await findFreePort();
    await findPortConflicts([createNode(port, "127.0.0.1")]);
    const server = createServer().listen({ host: "127.0.0.1", port });
    servers.push(server);
    await once(server, "listening");
  });

  it("omits the owner's arguments, which may contain secrets", async () => {
    const script =
      "const s = require('net').createServer().listen(0, '127.0.0.1', () => console.log(s.address().port))";
    const owner = spawn(process.execPath, ["-e", script, "--", "--password", "hunter2"]);
    try {
      const [port] = (await once(owner.stdout, "data")) as [Buffer];
      const description = describePortHolder(Number(port)) ?? "";
      expect(description).toBe(`${process.execPath} (pid ${owner.pid})`);
    } finally {
      owner.kill("SIGKILL");
    }
  });

  it("reports no owner for a free port", async () => {
    expect(describePortHolder(await findFreePort())).toBeNull();
  });
});

it("reports a refused connection even if this process stalls for longer than the timeout", async () => {
  await waitForImmediate(); // the event loop runs the timers next
  const probe = probeConnect({ host: "127.0.0.1", port: 1, timeout: 10 });
  await new Promise((resolve) => process.nextTick(resolve)); // Node.js has now started to connect
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  expect(await probe).toMatchObject({ code: "ECONNREFUSED" });
});

it("completes the handshake with a TLS server, also if it does not trust that server", async () => {
  const server = createTlsServer((await issueCertificateChain()).leaf).listen({ host: "127.0.0.1", port: 0 });
  servers.push(server);
  await once(server, "listening");
  const outcome = new Promise((resolve) => {
    server.once("tlsClientError", resolve);
    server.once("secureConnection", (socket) => socket.resume().once("end", () => resolve("closed cleanly")));
  });
  const { port } = server.address() as AddressInfo;
  expect(await probeConnect({ host: "127.0.0.1", port }, {})).toBeNull();
  expect(await outcome).toBe("closed cleanly");
});
