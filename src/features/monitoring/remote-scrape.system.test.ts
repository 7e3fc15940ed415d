import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { reserveTestPorts } from "../../../test/support/live-cluster.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import { listHostAddresses } from "../../runtimes/shared/os/host-addresses.ts";
import { MetricsServer, startPrometheusMetricsPublisher } from "./metrics-task.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { ensureCertificates } from "../../runtimes/control-plane/secrets/certificate-files.ts";
import { ensureSecrets } from "../../runtimes/control-plane/secrets/cluster-secrets.ts";

const HOST_ADDRESS = listHostAddresses().find((address) => !address.includes(":"));

it.skipIf(HOST_ADDRESS === undefined).each(["0.0.0.0", "its own address"])(
  "serves other hosts only with the token, and only the metrics paths, when bound to %s",
  async (bind) => {
    const port = await reserveTestPorts(8);
    const stateDir = mkdtempSync(join(tmpdir(), "vedette-scrape-"));
    const { topology } = parseTestTopology(
      `security: { auth: acl, tls: off }\nmonitoring: { metricsBind: ${bind === "0.0.0.0" ? bind : HOST_ADDRESS}, supervisor: { port: ${port} }, exporters: { port: ${port + 1} } }`,
    );
    const received: unknown[] = [];
    const exporter = createServer(({ url, headers }, response) => {
      received.push([url, headers.authorization]);
      response.end("redis_up 1\n");
    });
    await once(exporter.listen(port + 1, "127.0.0.1"), "listening");
    const publisher = await startPrometheusMetricsPublisher(
      { ...topology, stateDir },
      createMemoryStore(),
      false,
      () => {},
    );
    onTestFinished(() => {
      exporter.close();
      rmSync(stateDir, { recursive: true });
      for (const task of publisher?.tasks ?? []) task.close?.();
    });
    const tokenFile = join(stateDir, "metrics", "token");
    const token = readFileSync(tokenFile, "utf8").trim();
    const request = (path: string, bearer?: string, host = HOST_ADDRESS) =>
      fetch(`http://${host}:${port}${path}`, {
        headers: bearer === undefined ? {} : { authorization: `Bearer ${bearer}` },
      });
    const getStatus = async (...args: Parameters<typeof request>) => (await request(...args)).status;

    await expect.poll(() => getStatus("/metrics", undefined, "127.0.0.1")).toBe(200);
    for (const path of ["/metrics", "/metrics/redis-master"])
      expect([await getStatus(path), await getStatus(path, "wrong")]).toEqual([401, 401]);
    for (const path of [
      "/scrape?target=attacker:6379",
      "/metrics/redis-master?check-keys=*",
      "/metrics/other",
    ])
      expect(await getStatus(path, token)).toBe(404);
    expect(await (await request("/metrics", token)).text()).toContain("vedette_");
    expect(await (await request("/metrics/redis-master", token)).text()).toBe("redis_up 1\n");
    expect(received).toEqual([["/metrics", undefined]]);
    expect(await getStatus("/metrics/redis-slave-1", token)).toBe(502);
    writeFileSync(tokenFile, "");
    expect([await getStatus("/metrics", token), await getStatus("/metrics", "")]).toEqual([401, 401]);
  },
);

it.skipIf(HOST_ADDRESS === undefined).each(["0.0.0.0", "its own address"])(
  "with TLS, accepts the token of other hosts only over HTTPS, and loads a renewed certificate, when bound to %s",
  async (bind) => {
    const port = await reserveTestPorts(1);
    const dir = mkdtempSync(join(tmpdir(), "vedette-scrape-"));
    const { topology } = parseTopology(
      `security: on\nbind: ${HOST_ADDRESS}\nmonitoring: { metricsBind: ${bind === "0.0.0.0" ? bind : HOST_ADDRESS}, supervisor: { port: ${port} } }`,
      join(dir, "vedette.yaml"),
      "vedette.yaml",
    );
    await ensureSecrets(topology, Date.now());
    const publisher = await startPrometheusMetricsPublisher(topology, createMemoryStore(), false, () => {});
    onTestFinished(() => {
      rmSync(dir, { recursive: true });
      for (const task of publisher?.tasks ?? []) task.close?.();
    });
    const read = (name: string) => readFileSync(join(topology.stateDir, name), "utf8");
    const headers = { authorization: `Bearer ${read("metrics/token").trim()}` };
    const scrape = async () => {
      const request = get({
        host: HOST_ADDRESS,
        port,
        path: "/metrics",
        headers,
        ca: read("tls/ca.crt"),
        agent: false,
      });
      const [response] = await once(request, "response");
      return [response.resume().statusCode, response.socket.getPeerX509Certificate().toString()];
    };
    const expectCurrentCertificate = () =>
      expect.poll(scrape).toEqual([200, new X509Certificate(read("tls/redis-sentinel-1.crt")).toString()]);

    await expectCurrentCertificate();
    await expect(fetch(`http://${HOST_ADDRESS}:${port}/metrics`, { headers })).rejects.toThrow();
    expect((await fetch(`http://127.0.0.1:${port}/metrics`)).status).toBe(200);
    await ensureCertificates(topology, Date.now(), { renew: true });
    await publisher!.tasks[0]!.run(buildDefaultCluster().snapshot, new AbortController().signal);
    await expectCurrentCertificate();
  },
);

it.skipIf(HOST_ADDRESS === undefined)(
  "accepts clients from the allowed subnet and disconnects all others",
  async () => {
    const scrape = async (subnet: string | null) => {
      const server = new MetricsServer(
        { hosts: () => ["0.0.0.0"], port: 0, subnet },
        async () => "up 1\n",
        () => {},
      );
      onTestFinished(() => server.close());
      server.ensureListening();
      await expect.poll(() => server.getPort("0.0.0.0")).toBeGreaterThan(0);
      return (await fetch(`http://${HOST_ADDRESS}:${server.getPort("0.0.0.0")}/metrics`)).text();
    };
    await expect(scrape(null)).rejects.toThrow();
    await expect(scrape("203.0.113.0/24")).rejects.toThrow();
    expect(await scrape(`${HOST_ADDRESS}/32`)).toBe("up 1\n");
  },
);
