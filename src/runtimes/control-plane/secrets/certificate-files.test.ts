import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { describe, expect, it, afterEach, beforeEach } from "vitest";
import {
  CERT_MANAGER_DEFAULTS,
  issueCertificateChain,
  type CertificateChain,
} from "../../../../test/support/tls/certificate-chain.ts";
import { issueCertificate } from "../../../certificates/certificate-authority.ts";
import { parseCertificateInfo, canActAsServer } from "../../../certificates/pem.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import type { Topology } from "../../../config/topology.ts";
import { replaceFile } from "../../../state/state-files.ts";
import { writeStateDirMarker } from "../../../state/state-marker.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { ensureCertificates, readCertificates } from "./certificate-files.ts";
import { loadClientTls, readSecrets } from "./cluster-secrets.ts";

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

describe("user certificates", () => {
  const now = Date.now();
  let dir: string;
  beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-own-"))));
  afterEach(() => rmSync(dir, { recursive: true }));

  function writeCertificates({ root, intermediate, leaf }: CertificateChain, ca = root): void {
    writeFileSync(join(dir, "ca.crt"), ca);
    writeFileSync(join(dir, "redis.crt"), leaf.cert + intermediate);
    writeFileSync(join(dir, "redis.key"), leaf.key);
  }

  function createTopology(extraSecurity = "", extraYaml = ""): Topology {
    const files = "certificates: { ca: ca.crt, cert: redis.crt, key: redis.key }";
    return parseTopology(
      `security: { tls: on, ${files}${extraSecurity} }\n${extraYaml}`,
      join(dir, "vedette.yaml"),
      "x",
    ).topology;
  }

  async function collectStartWarnings(topology: Topology): Promise<string> {
    const warnings: string[] = [];
    await ensureCertificates(topology, now, { onWarning: (line) => warnings.push(line) });
    return warnings.join("\n");
  }

  it("accepts a server-only chain if the CA file has the root and client certificates are not required", async () => {
    const chain = await issueCertificateChain({ usages: ["server"] });
    writeCertificates(chain);
    expect(await collectStartWarnings(createTopology())).toBe("");
    expect(await collectStartWarnings(createTopology(", clientCertificates: off"))).toBe("");
    await expect(
      collectStartWarnings(createTopology(", clientCertificates: required")),
    ).rejects.toMatchObject({
      message: expect.stringContaining("does not allow clientAuth"),
      next: expect.stringContaining("clientCertificates: off"),
    });
    writeCertificates(chain, chain.intermediate);
    await expect(collectStartWarnings(createTopology())).rejects.toThrow(
      /ca\.crt: Example Issuing was signed by Example Root/,
    );
  });

  it("requires the nodes' host names or a matching wildcard, but only warns for nodes that already ran", async () => {
    const names =
      "redis: { replicas: 1 }\nsentinel: { count: 1 }\nannounce: a.example.com\nbind: 127.0.0.1\n";
    const topology = createTopology("", names);
    writeCertificates(await issueCertificateChain({ hosts: ["*.example.com"] }));
    expect(await collectStartWarnings(topology)).toBe("");
    writeCertificates(await issueCertificateChain({ hosts: ["b.example.com"] }));
    await expect(collectStartWarnings(topology)).rejects.toThrow(
      "not valid for a.example.com, where clients reach redis-master",
    );
    writeStateDirMarker(topology, getStatePaths(topology));
    expect((await collectStartWarnings(topology)).split("\n")).toEqual([
      expect.stringMatching(
        /^warning: .*not valid for a\.example\.com, where clients reach redis-master, redis-slave-1 and redis-sentinel-1,/,
      ),
    ]);
  });

  it.each(["rsa pkcs1", "rsa pkcs8", "ecdsa sec1", "ecdsa pkcs8"] as const)(
    "accepts and describes a certificate with an empty subject and a key in the format %s",
    async (key) => {
      const chain = await issueCertificateChain({ ...CERT_MANAGER_DEFAULTS, key });
      writeCertificates(chain);
      const topology = createTopology(", clientCertificates: required");
      expect(await collectStartWarnings(topology)).toBe("");
      expect(readCertificates(topology)?.[1]).toMatchObject({ name: "127.0.0.1", issuer: "Example Issuing" });
      writeCertificates({ ...chain, intermediate: "" });
      await expect(collectStartWarnings(topology)).rejects.toThrow("127.0.0.1 was signed by Example Issuing");
    },
  );

  describe("after a renewal that changes the names", () => {
    const isAccepted = (secrets: ReturnType<typeof readSecrets>, { leaf }: CertificateChain) =>
      secrets.tls?.options.checkServerIdentity?.(
        "10.0.0.5",
        new X509Certificate(leaf.cert).toLegacyObject(),
      ) === undefined;

    it("accepts a certificate that shares a name with the supplied one, unless every host has that name", async () => {
      const loopback = ["localhost", "127.0.0.1"];
      const chain = await issueCertificateChain({
        subject: "",
        hosts: [...loopback, "a.example", "b.example"],
      });
      writeCertificates(chain);
      const secrets = readSecrets(createTopology());
      const accepts = async (...hosts: string[]) =>
        isAccepted(secrets, await chain.renew({ subject: "", hosts }));
      expect(await accepts(...loopback, "a.example")).toBe(true);
      expect(await accepts("c.example", "B.example", "10.0.0.9")).toBe(true);
      expect(await accepts(...loopback, "mail.example")).toBe(false);
      expect(await accepts("mail.example, DNS:a.example")).toBe(false);
    });

    it("still connects if the new key does not match, or the new certificate is not PEM", async () => {
      const chain = await issueCertificateChain({ hosts: ["127.0.0.1", "old.example"] });
      writeCertificates(chain);
      await collectStartWarnings(createTopology());
      const { leaf } = await chain.renew();
      for (const broken of [
        { ...leaf, key: chain.leaf.key },
        { ...leaf, cert: "truncated" },
      ]) {
        writeCertificates({ ...chain, intermediate: "", leaf: broken });
        const secrets = readSecrets(createTopology());
        expect(() => createSecureContext(secrets.tls?.options)).not.toThrow();
        expect(isAccepted(secrets, chain)).toBe(true);
      }
    });

    it("accepts the previous and the next certificate if they share no name with the loaded one", async () => {
      const previous = await issueCertificateChain({ hosts: ["127.0.0.1", "old.example"] });
      const next = await previous.renew({ hosts: ["127.0.0.1", "new.example"] });
      const topology = createTopology();
      writeCertificates(previous);
      await collectStartWarnings(topology);
      const loadedBefore = readSecrets(topology);
      expect(isAccepted(loadedBefore, next)).toBe(false);
      writeCertificates(next);
      await collectStartWarnings(topology);
      expect([isAccepted(loadedBefore, next), isAccepted(readSecrets(topology), previous)]).toEqual([
        true,
        true,
      ]);
      // The former name may have a new owner.
      expect(isAccepted(readSecrets(topology), await next.renew({ hosts: ["old.example"] }))).toBe(false);
    });
  });

  it("recognizes nodes by the supplied certificate, and does not send a server-only certificate as a client", async () => {
    const chain = await issueCertificateChain({ usages: ["server"], hosts: ["redis.example.com"] });
    writeCertificates(chain);
    const [ca, cert, key] = ["ca.crt", "redis.crt", "redis.key"].map((name) => join(dir, name));
    const { options } = loadClientTls({ ca: ca ?? "", cert: cert ?? "", key: key ?? "" });
    expect(options).not.toHaveProperty("cert");
    const check = (pem: string) =>
      options.checkServerIdentity?.("10.0.0.5", new X509Certificate(pem).toLegacyObject());
    expect(check(chain.leaf.cert)).toBeUndefined();
    expect(check((await chain.renew({ hosts: ["redis.example.com"] })).leaf.cert)).toBeUndefined();
    expect(check((await chain.renew({ hosts: ["mail.example.com"] })).leaf.cert)).toBeInstanceOf(Error);
  });
});
