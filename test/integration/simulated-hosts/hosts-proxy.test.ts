import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { StatusJson } from "../../../src/cluster/status/status-json.ts";
import { identifyProxyBackend, listRunningProxyAddresses } from "../../../src/engine/proxy-probe.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";

describe("the proxies of plain hosts", () => {
  let hosts: LoopbackHosts;

  async function runOk(...args: string[]): Promise<string> {
    const { code, out, err } = await hosts.run("b", ...args);
    expect(code, `${args.join(" ")}:\n${out}${err}`).toBe(0);
    return out;
  }

  /** Expects that all three proxies route to one master, and returns its run ID. */
  async function getCommonBackend(): Promise<string | null | undefined> {
    const ctx = hosts.openContext("b");
    const addresses = await listRunningProxyAddresses(ctx);
    const backends = await Promise.all(addresses.map((address) => identifyProxyBackend(ctx, address)));
    const backend = { role: "master", runId: backends[0]?.runId };
    expect(backends).toEqual([backend, backend, backend]);
    return backend.runId;
  }

  beforeAll(async () => {
    hosts = await LoopbackHosts.create("proxy: { writePort: PORT0, readPort: off }");
    await runOk("up");
  });
  afterAll(() => hosts.destroy());

  it("all route to the master after `up`, and follow a switchover", async () => {
    const before = await getCommonBackend();
    await runOk("switchover", "--yes");
    await expect.poll(getCommonBackend, { timeout: 10_000 }).not.toBe(before);
  });

  it("are all probed by status", async () => {
    const { writes } = JSON.parse((await hosts.run("a", "status", "--json")).out) as StatusJson;
    expect(writes.endpoints.filter(({ kind }) => kind === "proxy").map(({ ok }) => ok)).toEqual([
      true,
      true,
      true,
    ]);
  });

  it("restart one at a time when the certificates are renewed", async () => {
    const plan = await runOk("certs", "renew", "--dry-run");
    const steps = plan.match(/(?:stop|until) redis-proxy-\w/g);
    expect(steps).toEqual(
      ["a", "b", "c"].flatMap((host) => [`stop redis-proxy-${host}`, `until redis-proxy-${host}`]),
    );
    await runOk("certs", "renew", "--yes");
    await getCommonBackend();
  });

  it("shows the proxy of an unreachable host as unknown", async ({ onTestFinished }) => {
    onTestFinished(() => hosts.boot("c"));
    await hosts.kill("c", "agent");
    expect((await hosts.run("b", "status")).out).toContain("proxy unknown on c");
  });
});
