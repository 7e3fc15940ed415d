import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { waitForHealthSuccess, runVedetteInProcess } from "../../support/cli.ts";
import { issueCertificateChain, type CertificateChain } from "../../support/certificate-chain.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const SECURITY =
  "security: { auth: acl, tls: on, certificates: { ca: ca.crt, cert: redis.crt, key: redis.key } }";

let cluster: LiveCluster;
const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);

function writeCertificates(dir: string, { root, intermediate, leaf }: CertificateChain): void {
  writeFileSync(join(dir, "ca.crt"), root);
  writeFileSync(join(dir, "redis.crt"), leaf.cert + intermediate);
  writeFileSync(join(dir, "redis.key"), leaf.key);
}

const initialChain = await issueCertificateChain();

beforeAll(async () => {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${SECURITY}`;
  cluster = await LiveCluster.create(yaml, 10, "local", (dir) => writeCertificates(dir, initialChain));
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

it("restarts with a renewed certificate that is server-only and lacks the nodes' addresses", async () => {
  expect(await run("up")).toMatchObject({ code: 0 });
  await waitForHealthSuccess(cluster.dir);
  for (let i = 0; i < 2; i++) {
    writeCertificates(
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
});
