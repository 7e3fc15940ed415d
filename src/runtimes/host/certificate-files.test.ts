import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { issueCertificate } from "../../certificates/certificate-authority.ts";
import { parseCertificateInfo, canActAsServer } from "../../certificates/pem.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { ensureCertificates } from "./certificate-files.ts";
import { replaceFile } from "../../state/state-files.ts";

const YEAR_MS = 365 * 86_400_000;

it("renews certificates a month before they expire", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-certificates-"));
  const { topology } = parseTopology("security: on", join(dir, "vedette.yaml"), "x");
  const now = Date.now();
  const all = await ensureCertificates(topology, now);
  expect(await ensureCertificates(topology, now + YEAR_MS - 32 * 86_400_000)).toEqual([]);
  expect(await ensureCertificates(topology, now + YEAR_MS - 30 * 86_400_000)).toEqual(all);
  rmSync(dir, { recursive: true });
});

it("includes the host's addresses in the console certificate if the console binds to 0.0.0.0", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-certificates-"));
  const yaml = "security: on\nconsole: { bind: 0.0.0.0 }";
  const { topology } = parseTopology(yaml, join(dir, "vedette.yaml"), "x");
  await ensureCertificates(topology, Date.now());
  const { hosts } = parseCertificateInfo(
    readFileSync(join(topology.stateDir, "tls", "redis-console.crt"), "utf8"),
  );
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const [first] = addresses.filter(({ internal, family }) => !internal && family === "IPv4");
  expect(hosts).toEqual(
    expect.arrayContaining(["localhost", ...(first === undefined ? [] : [first.address])]),
  );
  rmSync(dir, { recursive: true });
});

it("reissues only the client certificate if it is also valid for servers", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-certificates-"));
  const { topology } = parseTopology("security: { auth: acl, tls: on }", join(dir, "vedette.yaml"), "x");
  const now = Date.now();
  const all = await ensureCertificates(topology, now);
  expect(all).toContain("client");
  const getPath = (name: string) => join(topology.stateDir, "tls", name);
  const readPem = (name: string) => readFileSync(getPath(name), "utf8");
  expect([canActAsServer(readPem("client.crt")), canActAsServer(readPem("redis-master.crt"))]).toEqual([
    false,
    true,
  ]);
  expect(await ensureCertificates(topology, now)).toEqual([]);

  const ca = { cert: readPem("ca.crt"), key: readPem("ca.key") };
  const request = { name: "client", hosts: ["anywhere"], notBefore: now, notAfter: now + YEAR_MS };
  const old = await issueCertificate(ca, request);
  replaceFile(getPath("client.crt"), old.cert);
  replaceFile(getPath("client.key"), old.key);
  expect(await ensureCertificates(topology, now)).toEqual(["client"]);
  expect(canActAsServer(readPem("client.crt"))).toBe(false);
  rmSync(dir, { recursive: true });
});
