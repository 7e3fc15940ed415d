import { once } from "node:events";
import { createServer, type AddressInfo, type Server } from "node:net";
import { afterEach, expect, it } from "vitest";
import { listAuxServices, type AuxService } from "../../../config/aux-services.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { AuxServicePortChecker } from "./aux-service-ports.ts";

const servers: Server[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close()));

async function startListener(): Promise<{ server: Server; port: number }> {
  const server = createServer().listen({ host: "127.0.0.1", port: 0 });
  servers.push(server);
  await once(server, "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

const parseYaml = (text: string) => parseTopology(text, "/srv/vedette.yaml", "vedette.yaml").topology;
const createExporter = (id: string, port: number): AuxService => ({
  id,
  kind: "exporter",
  port,
  target: null,
});

it("names the process that holds a service's port, and caches the result briefly for the same services", async () => {
  const [taken, free] = [await startListener(), await startListener()];
  free.server.close();
  const ports = new AuxServicePortChecker(parseYaml(""), "/nowhere");
  const [one, other] = [createExporter("a", taken.port), createExporter("b", free.port)];
  const found = await ports.findConflicts([one, other], 0);
  expect([...found.keys()]).toEqual(["a"]);
  expect(found.get("a")).toContain(`port ${taken.port} is already in use by`);
  expect(found.get("a")).toContain(`(pid ${process.pid})`);
  taken.server.close();
  await once(taken.server, "close");
  expect(await ports.findConflicts([one, other], 5_000)).toBe(found);
  expect([...(await ports.findConflicts([one], 5_000))]).toEqual([]);
  expect([...(await ports.findConflicts([one, other], 20_000))]).toEqual([]);
});

it("checks every port of the proxy", async () => {
  const [write, read] = [await startListener(), await startListener()];
  write.server.close();
  const topology = parseYaml(`proxy: { writePort: ${write.port}, readPort: ${read.port} }`);
  const found = await new AuxServicePortChecker(topology, "/nowhere").findConflicts(
    listAuxServices(topology),
    0,
  );
  expect(found.get("redis-proxy")).toContain(`port ${read.port} is already in use by`);
});

it("detects an address that the host lacks without waiting for a connection timeout", async () => {
  const topology = parseYaml("security: { auth: password }\nproxy: { bind: 192.0.2.1 }");
  const found = await new AuxServicePortChecker(topology, "/nowhere").findConflicts(
    listAuxServices(topology),
    0,
  );
  expect(found.get("redis-proxy")).toBe("192.0.2.1 is not an address of this host");
});
