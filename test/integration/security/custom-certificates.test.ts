import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import type { Finding } from "../../../src/cluster/finding.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { ConnectionPool } from "../../../src/redis/connection-pool.ts";
import { waitForHealthSuccess, runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import {
  CERT_MANAGER_DEFAULTS,
  issueCertificateChain,
  SUPPLIED_CERTIFICATE_YAML,
  writeCertificateFiles,
  type ChainOptions,
} from "../../support/tls/certificate-chain.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

const initialChain = await issueCertificateChain();

beforeAll(async () => {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${SUPPLIED_CERTIFICATE_YAML}`;
  cluster = await LiveCluster.create(yaml, 10, "local", (dir) => writeCertificateFiles(dir, initialChain));
});

afterAll(async () => cluster?.destroy());

it("accepts a certificate chain with only its root CA, and refuses to start without the root", async () => {
  writeFileSync(join(cluster.dir, "ca.crt"), initialChain.intermediate);
  const expectedError =
    /ca\.crt: Example Issuing was signed by Example Root.*in neither the CA file nor the certificate file/;
  expect(await run("validate")).toMatchObject({ code: 2, out: expect.stringMatching(expectedError) });
  expect(await run("up")).toMatchObject({ code: 2, err: expect.stringMatching(expectedError) });
  writeFileSync(join(cluster.dir, "ca.crt"), initialChain.root);
  expect((await run("validate")).code).toBe(0);
  const up = await run("up");
  expect(up.code, up.err).toBe(0);
  await waitForHealthSuccess(cluster.dir);
});

it("refuses to renew while the nodes use a certificate at another path", async () => {
  expect(await run("up")).toMatchObject({ code: 0 });
  const file = join(cluster.dir, "vedette.yaml");
  const original = readFileSync(file, "utf8");
  onTestFinished(() => writeFileSync(file, original));
  copyFileSync(join(cluster.dir, "redis.crt"), join(cluster.dir, "new.crt"));
  writeFileSync(file, original.replace("cert: redis.crt", "cert: new.crt"));
  expect(await run("certs", "renew")).toMatchObject({
    code: 1,
    err: expect.stringContaining("other certificate files"),
  });
});

it("refuses to load a renewed certificate that omits a node's address, except in the advised full restart", async () => {
  expect(await run("up")).toMatchObject({ code: 0 });
  await waitForHealthSuccess(cluster.dir);
  writeCertificateFiles(cluster.dir, await initialChain.renew({ hosts: ["redis.example.com"] }));
  for (const command of [
    ["certs", "renew"],
    ["restart", "--yes"],
  ])
    expect(await run(...command)).toMatchObject({
      code: 1,
      err: expect.stringMatching(/omits 127\.0\.0\.1.*nothing was changed[^]*restart --all-at-once/),
    });
  const { nodes } = await LiveCluster.open(cluster.dir).observe();
  for (const { certificateChain } of nodes) expect(certificateChain?.[0]?.hosts).toContain("127.0.0.1");
  expect(await run("restart", "--all-at-once", "--yes")).toMatchObject({ code: 0 });
  expect(await run("certs", "renew")).toMatchObject({ code: 0 });
});

it("renews and restarts with a server-only certificate if the present one lacks the nodes' addresses too", async () => {
  expect(await run("up")).toMatchObject({ code: 0 });
  await waitForHealthSuccess(cluster.dir);
  for (let i = 0; i < 2; i++) {
    writeCertificateFiles(
      cluster.dir,
      await initialChain.renew({ usages: ["server"], hosts: ["redis.example.com"] }),
    );
    expect(await run("health")).toMatchObject({ code: 0 });
    // The supervisor also runs this command when it notices the new files, and may hold the lease.
    const renewed = await waitFor(
      "the lease",
      async () => {
        const result = await run("certs", "renew", "--json");
        return !result.out.includes('"LEASE_HELD"') && result;
      },
      { timeoutMs: 120_000, intervalMs: 500 },
    );
    expect(renewed.code, renewed.err).toBe(0);
  }
  const down = await run("down");
  expect(down.code, down.err).toBe(0);
  const up = await run("up");
  expect(up.code, up.err).toBe(0);
  expect(up.err).toContain("not valid for 127.0.0.1");
  await waitForHealthSuccess(cluster.dir);
  // The Sentinel and the tools of Redis 8.12 verify the address by default.
  expect(await runVedetteAsync(cluster.dir, "connect-master", "--", "PING")).toMatchObject({ out: "PONG\n" });
  expect(await run("switchover", "--yes")).toMatchObject({ code: 0 });
});

/** Returns the distinct certificate findings of a command, as `SEVERITY CODE`. */
async function listCertificateFindings(command: "status" | "doctor"): Promise<string[]> {
  const { findings } = JSON.parse((await run(command, "--json")).out) as {
    findings: { code: string; severity: string }[];
  };
  const own = findings.filter(({ code }) => code.startsWith("CERTIFICATE"));
  return [...new Set(own.map(({ severity, code }) => `${severity} ${code}`))];
}

/** Replaces the files, and waits until the supervisor has loaded them. The master must stay visible meanwhile. */
async function replaceCertificate(options: ChainOptions): Promise<void> {
  writeCertificateFiles(cluster.dir, await initialChain.renew(options));
  const isLoaded = async () => {
    const { master, operation } = await observeCluster(LiveCluster.open(cluster.dir).ctx);
    if (operation === null) expect(master).not.toBeNull();
    return operation === null && / yes\b/.test((await run("certs", "show")).out);
  };
  await waitFor("the supervisor to load the certificate", isLoaded, {
    timeoutMs: 120_000,
    intervalMs: 1_000,
  });
}

it(
  "loads renewals with other names, keys, lifetimes and intermediate CAs, and reports their expiry",
  { timeout: 480_000 },
  async () => {
    expect(await run("up")).toMatchObject({ code: 0 });
    const intermediateExpiresAt = Math.floor(Date.now() / 1000) * 1000 + 3_600_000;
    await replaceCertificate({ ...CERT_MANAGER_DEFAULTS, hosts: ["a.example"], intermediateExpiresAt });
    expect(await listCertificateFindings("status")).toEqual(["error CERTIFICATE_EXPIRES"]);
    expect(await listCertificateFindings("doctor")).toEqual(["error CERTIFICATE_EXPIRES"]);
    const shown = await run("certs", "show", "--json");
    expect(shown.code).toBe(1);
    expect(shown.out).toContain(`"servedUntil": "${new Date(intermediateExpiresAt).toISOString()}"`);

    // The console keeps its connections across a renewal.
    const [pool, { ctx }] = [new ConnectionPool(), LiveCluster.open(cluster.dir)];
    onTestFinished(() => pool.close());
    const getPooledLeaf = async () => (await observeCluster(ctx, pool)).nodes[0]?.certificateChain?.[0]?.name;
    expect(await getPooledLeaf()).toBe("a.example");
    const validity = { notBefore: Date.now() - 30_000, notAfter: Date.now() + 86_400_000 };
    await replaceCertificate({ subject: "", hosts: ["b.example"], key: "ecdsa sec1", ...validity });
    await waitForHealthSuccess(cluster.dir);
    expect(await run("certs", "show")).toMatchObject({ code: 0, out: expect.stringMatching(/^all nodes /m) });
    await waitFor("the pool to see the renewal", async () => (await getPooledLeaf()) === "b.example", {
      timeoutMs: 30_000,
      intervalMs: 500,
    });
  },
);

it(
  "reports a renewal that the supervisor cannot load, until certs renew succeeds",
  { timeout: 240_000 },
  async () => {
    expect(await run("up")).toMatchObject({ code: 0 });
    const next = await initialChain.renew();
    writeCertificateFiles(cluster.dir, { ...next, leaf: { ...next.leaf, key: initialChain.leaf.key } });
    const readStatus = async () => (await run("status", "--json")).out;
    await expect
      .poll(readStatus, { timeout: 90_000, interval: 1_000 })
      .toContain("the private key does not match");
    expect(await listCertificateFindings("status")).toEqual(["warning CERTIFICATE_RENEWAL_FAILED"]);
    writeCertificateFiles(cluster.dir, next);
    const renewed = await run("certs", "renew");
    expect(renewed.code, renewed.err).toBe(0);
    expect(await listCertificateFindings("status")).toEqual([]);
  },
);

it(
  "reports only a changed root CA, and recovers by each piece of its advice",
  { timeout: 240_000 },
  async () => {
    expect(await run("up")).toMatchObject({ code: 0 });
    const listProblems = async () => {
      const { findings } = JSON.parse((await run("status", "--json")).out) as { findings: Finding[] };
      return findings.filter(({ severity }) => severity !== "info");
    };
    const otherChain = await issueCertificateChain();
    writeCertificateFiles(cluster.dir, otherChain);
    const action = expect.stringContaining("restart --all-at-once");
    expect(await listProblems()).toMatchObject([{ code: "ROOT_CA_CHANGED", action }]);
    expect(await run("certs", "renew")).toMatchObject({ code: 1, err: action });

    const sentinel = cluster.listSentinelIds()[0]!;
    await cluster.runtime.control.injectFault(sentinel, "kill"); // the supervisor starts it with the new root
    await expect.poll(async () => (await listProblems())[0]?.message).not.toContain(sentinel);
    await waitFor(
      "the Sentinel to start",
      async () => (await run("connect", sentinel, "--", "PING")).code === 0,
      {
        timeoutMs: 60_000,
        intervalMs: 500,
      },
    );
    expect(await listProblems()).toMatchObject([{ code: "ROOT_CA_CHANGED", action }]);

    writeCertificateFiles(cluster.dir, initialChain);
    expect((await listProblems())[0]).toMatchObject({
      code: "ROOT_CA_CHANGED",
      action: expect.stringContaining(`restart ${sentinel}`),
    });
    expect(await run("restart", sentinel, "--yes")).toMatchObject({ code: 0 });
    expect((await listProblems()).map(({ code }) => code)).not.toContain("ROOT_CA_CHANGED");

    writeCertificateFiles(cluster.dir, otherChain);
    expect(await run("restart", "--all-at-once", "--yes")).toMatchObject({ code: 0 });
    await waitForHealthSuccess(cluster.dir);
  },
);
