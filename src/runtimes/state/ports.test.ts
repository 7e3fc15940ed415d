import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type AddressInfo, type Server } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import type { RedisNode } from "../../topology/model.ts";
import { describePortHolder, findPortConflicts } from "./ports.ts";

const servers: Server[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close()));

/** A port that somebody has. */
async function occupyPort(host = "127.0.0.1"): Promise<number> {
  const server = createServer().listen({ host, port: 0 });
  servers.push(server);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

/** A port that nobody has. */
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

describe("taken ports", () => {
  it("are found with their owner", async () => {
    const port = await occupyPort();
    const [found, ...others] = await findPortConflicts([
      createNode(port, "127.0.0.1"),
      createNode(await findFreePort(), "127.0.0.1"),
    ]);
    expect(others).toEqual([]);
    expect(found).toMatchObject({ host: "127.0.0.1", error: expect.stringContaining("EADDRINUSE") });
    expect(found?.owner).toContain(`(pid ${process.pid})`);
  });

  it("are found whatever address they are taken on", async () => {
    const port = await occupyPort();
    expect(await findPortConflicts([createNode(port, "*")])).toMatchObject([{ host: "0.0.0.0" }]);
    expect(await findPortConflicts([createNode(port, "-127.0.0.1")])).toHaveLength(1);
  });

  it("are not made by a node's own addresses: `* -::*` is what Redis binds by default", async () => {
    expect(await findPortConflicts([createNode(await findFreePort(), "*", "-::*")])).toEqual([]);
    expect(await findPortConflicts([createNode(await findFreePort(), "127.0.0.1", "-::1")])).toEqual([]);
  });

  it("do not count an address that need not exist, and do count one that must", async () => {
    const port = await findFreePort();
    expect(await findPortConflicts([createNode(port, "-192.0.2.7")])).toEqual([]);
    expect(await findPortConflicts([createNode(port, "192.0.2.7")])).toMatchObject([
      { owner: null, error: expect.stringContaining("EADDRNOTAVAIL") },
    ]);
  });

  it("that somebody is just leaving are free", async () => {
    const port = await occupyPort();
    const conflicts = findPortConflicts([createNode(port, "127.0.0.1")]);
    const [server] = servers.splice(0);
    setImmediate(() => server?.close());
    expect(await conflicts).toEqual([]);
  });

  it("that were free are free again for who asked", async () => {
    const port = await findFreePort();
    await findPortConflicts([createNode(port, "127.0.0.1")]);
    const server = createServer().listen({ host: "127.0.0.1", port });
    servers.push(server);
    await once(server, "listening");
  });

  it("are told without the arguments of their owner, which may be secrets", async () => {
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

  it("have no owner when nobody listens", async () => {
    expect(describePortHolder(await findFreePort())).toBeNull();
  });
});
