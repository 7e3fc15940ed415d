import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { expect, it } from "vitest";
import { pollUntil } from "../../src/base/clock.ts";
import { createContext } from "../../src/engine/context.ts";
import { PortForwarders } from "../../src/features/security/access-migration/port-forwarders.ts";
import type { Runtime } from "../../src/runtimes/runtime.ts";
import { NO_SECRETS } from "../../src/runtimes/interface/credentials.ts";
import { parseTopology } from "../../src/config/load-topology.ts";
import { reserveTestPorts } from "../support/live-cluster.ts";

const ATTEMPTS = 2_300;

// Only Linux accepts every address of 127.0.0.0/8 as a source address.
it.runIf(process.platform === "linux")(
  "a port forwarder keeps at most 2,000 clients and a bounded list of their addresses",
  async () => {
    const port = await reserveTestPorts(2);
    const node = createServer((socket) => socket.on("error", () => {}).write("+OK\r\n"));
    await once(node.listen(port + 1, "127.0.0.1"), "listening");
    const yaml = `redis: { nodes: { redis-master: { port: ${port + 1} } } }`;
    const { topology } = parseTopology(yaml, "/srv/app/vedette.yaml", "vedette.yaml");
    const forwarders = new PortForwarders(createContext(topology, {} as Runtime, NO_SECRETS, () => {}));
    const clients: Socket[] = [];
    const isForwarded = (number: number) =>
      new Promise<boolean>((resolve) => {
        const localAddress = `127.1.${Math.floor(number / 250)}.${1 + (number % 250)}`;
        const client = connect({ host: "127.0.0.1", port, localAddress }).on("error", () => {});
        clients.push(client.on("data", () => resolve(true)).on("close", () => resolve(false)));
      });
    try {
      await forwarders.reconcile([{ node: "redis-master", host: "127.0.0.1", port, isPlaintext: false }]);
      expect(await pollUntil(() => isForwarded(0), { timeoutMs: 5_000 })).toBe(true);
      let forwarded = 1;
      for (let number = 1; number < ATTEMPTS; number++) if (await isForwarded(number)) forwarded++;
      expect(forwarded).toBeLessThanOrEqual(2_000);
      expect(forwarders.collectClients().length).toBeLessThanOrEqual(forwarded + 100);
    } finally {
      for (const client of clients) client.destroy();
      forwarders.close();
      node.close();
    }
  },
);
