import { once } from "node:events";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { SupportBundleManifest } from "../../../src/features/diagnostics/support-bundle/bundle-manifest.ts";
import { connect } from "../../../src/redis/connection.ts";
import { listAllNodes, getConnectTarget } from "../../../src/config/topology.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { getLostCommandsBlob, saveKeyDigests } from "../../../src/state/lost-writes-store.ts";
import { runVedetteSync, spawnVedette } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";
import { tryNodeCommand, listClusterSecrets } from "../../support/attacks/access-probes.ts";
import { unpackArchive } from "../../support/unpack-archive.ts";

const KEY = "customer:4711:email";
const VALUE = "ann@somewhere.example";
const PASSWORD_AS_USERNAME = "password-in-the-wrong-place";
const WEBHOOK = "https://alerts.somewhere.example/hook/0123456789abcdef";

type BundleResult = SupportBundleManifest & { file: string; bytes: number };

describe("support bundle of a cluster with ACL users and TLS, one dead replica and one frozen Sentinel", () => {
  let cluster: LiveCluster;
  let outputDir: string;
  let bundle: BundleResult;
  let files: Map<string, string>;
  const runSupportBundle = (...args: string[]) => runVedetteSync(cluster.dir, "support-bundle", ...args);

  beforeAll(async () => {
    cluster = await LiveCluster.createAndStart(
      `security: { auth: acl, tls: on } # ${PASSWORD_AS_USERNAME}\nlogs: { maxSize: 10mb }\n`,
    );
    await cluster.waitForConvergence();
    outputDir = join(cluster.dir, "out");
    mkdirSync(outputDir);
    await plantSensitiveData();
    await cluster.kill("redis-slave-2");
    await cluster.runtime.control.injectFault("redis-sentinel-3", "hang");
    const { code, out: text, err } = runSupportBundle("--out", outputDir, "--json");
    expect(code, err).toBe(0);
    bundle = JSON.parse(text) as BundleResult;
    files = unpackArchive(bundle.file, cluster.dir);
  }, 90_000);

  afterAll(async () => {
    await cluster?.runtime.control.injectFault("redis-sentinel-3", "continue");
    await cluster?.destroy();
  });

  /** Plants user data and secrets in every source that a support bundle collects. */
  async function plantSensitiveData(): Promise<void> {
    const master = listAllNodes(cluster.topology).find(({ id }) => id === "redis-master");
    if (master === undefined) throw new Error("the topology has no redis-master node");
    await cluster.call(master.id, "CONFIG", "SET", "slowlog-log-slower-than", "0");
    const app = await connect({
      ...getConnectTarget(master),
      ...cluster.ctx.getAccess("application"),
      timeoutMs: 3_000,
    });
    await app.call("SET", KEY, VALUE);
    await app.call("CONFIG", "SET", "requirepass", VALUE).catch(() => null);
    await app.call("EVAL", `return redis.error_reply('${VALUE} as its code')`, "0").catch(() => null);
    app.close();
    // Restore the threshold. Otherwise, on a busy host, commands from other clients push the test's entry out
    // of the slow log.
    await cluster.call(master.id, "CONFIG", "SET", "slowlog-log-slower-than", "10000");
    const { tls } = cluster.ctx.access;
    expect(await tryNodeCommand(master, { tls, username: PASSWORD_AS_USERNAME, password: "x" })).toMatch(
      /WRONGPASS/,
    );
    const log = join(cluster.topology.stateDir, "log", "redis-slave-1.log");
    // Lost writes saved after a failover also contain user data.
    const lost = { id: "20260101-000000-a" };
    await getLostCommandsBlob(cluster.runtime.store, lost).write(
      Readable.from([Buffer.from(`${KEY} ${VALUE}`)]),
    );
    await saveKeyDigests(cluster.runtime.store, lost, { [`0:${KEY}`]: VALUE });
    const stamp = "7:S 23 Nov 2026 09:00:00.000 #";
    const quoted = `Query buffer during protocol error: 'SET ${KEY} ${VALUE}'`;
    appendFileSync(log, `${stamp} ${quoted}\n${KEY}\n`);
    for (const secret of listClusterSecrets(cluster))
      appendFileSync(log, `${stamp} tried ${secret}, and continued\n`);
  }

  it("contains all expected files and is readable only by its owner", () => {
    expect(bundle.file).toMatch(
      new RegExp(`^${outputDir}/vedette-support-${cluster.topology.name}-\\d{8}T\\d{6}Z\\.tar\\.gz$`),
    );
    expect(statSync(bundle.file)).toMatchObject({ mode: 0o100600, size: bundle.bytes });
    expect(readdirSync(outputDir)).toHaveLength(1);
    const names = [...files.keys()];
    expect(new Set(names)).toEqual(new Set([...bundle.files.map(({ name }) => name), "MANIFEST.json"]));
    expect(names).toEqual(
      expect.arrayContaining([
        "README.txt",
        "status.json",
        "snapshot.json",
        "findings.json",
        "doctor.json",
        "production.json",
        "history.json",
        "topology/as-written.yaml",
        "topology/resolved.json",
        "config/rendered/redis-master.conf",
        "config/live/redis-slave-2.conf",
        "config/live/redis-sentinel-3.conf",
        ...["info.txt", "config.json", "clients.json", "slowlog.json", "acl.json", "acl-log.json"].map(
          (file) => `nodes/redis-master/${file}`,
        ),
        ...["info.txt", "config.json", "masters.json", "replicas.json", "sentinels.json", "ckquorum.txt"].map(
          (file) => `nodes/redis-sentinel-2/${file}`,
        ),
        "logs/redis-slave-2.log",
        "logs/redis-sentinel-1.log",
        "state/files.txt",
        "host.json",
        "versions.json",
        "certificates.json",
      ]),
    );
    for (const [name, text] of files)
      if (name.endsWith(".json")) expect(() => JSON.parse(text), name).not.toThrow();
  });

  it("reports the cluster's state and lists the parts that could not be collected", () => {
    const readJson = (name: string) => JSON.parse(files.get(name) ?? "null") as Record<string, unknown>;
    const dead = bundle.missing.find(({ path }) => path === "nodes/redis-slave-2");
    expect(dead?.reason).toMatch(/refused/);
    expect(readJson("MANIFEST.json")["missing"]).toEqual(bundle.missing);
    expect(bundle.missing.map(({ path }) => path)).toEqual([
      "nodes/redis-slave-2",
      "nodes/redis-sentinel-3",
      "logs/supervisor.log",
    ]);
    expect(bundle.missing[1]?.reason).toMatch(/timed out/);
    expect(readJson("findings.json")["findings"]).toContainEqual(
      expect.objectContaining({ node: "redis-slave-2", severity: expect.stringMatching(/error|warning/) }),
    );
    expect(readJson("doctor.json")["findings"]).toContainEqual(
      expect.objectContaining({ code: "ACL_DENIALS", node: "redis-master" }),
    );
    expect(files.get("nodes/redis-master/info.txt")).toMatch(/^redis_version:/m);
    expect(readJson("nodes/redis-master/config.json")).toMatchObject({
      masterauth: "[redacted]",
      requirepass: "",
    });
    expect(files.get("nodes/redis-sentinel-1/ckquorum.txt")).toMatch(/^OK \d usable/);
    expect(readJson("versions.json")).toMatchObject({ node: process.versions.node, docker: null });
  });

  it("contains no password, password hash or private key in any file", () => {
    const { stateDir } = cluster.topology;
    const secrets = readdirSync(join(stateDir, "secrets"));
    expect(secrets).toHaveLength(6);
    const passwords = secrets.map((name) => readFileSync(join(stateDir, "secrets", name), "utf8").trim());
    const keys = readdirSync(join(stateDir, "tls"))
      .filter((name) => name.endsWith(".key"))
      .flatMap((name) => readFileSync(join(stateDir, "tls", name), "utf8").split("\n"))
      .filter((line) => line.length >= 16 && !line.startsWith("-----"));
    expect(keys.length).toBeGreaterThan(2 * listAllNodes(cluster.topology).length);
    const sensitive = [
      ...passwords,
      ...passwords.map((each) => formatPasswordHashRule(each).slice(1)),
      ...keys,
    ];
    for (const [name, text] of files)
      expect(sensitive.filter((secret) => text.includes(secret)).length, name).toBe(0);
    // Verify that the secrets planted in the log were collected and redacted.
    const log = files.get("logs/redis-slave-1.log") ?? "";
    expect(log.match(/tried \[redacted\], and continued/g)).toHaveLength(listClusterSecrets(cluster).length);
    expect(bundle.redaction).toMatchObject({ shortSecrets: 0, unreadable: [] });
  });

  it("contains no user data", () => {
    for (const [name, text] of files)
      expect(
        [KEY, VALUE, PASSWORD_AS_USERNAME].filter((each) => text.includes(each)),
        name,
      ).toEqual([]);
    const slowLog = JSON.parse(files.get("nodes/redis-master/slowlog.json") ?? "[]") as Record<
      string,
      unknown
    >[];
    expect(slowLog).toContainEqual(
      expect.objectContaining({ command: "SET", arguments: 3, argumentBytes: [3, KEY.length, VALUE.length] }),
    );
    const aclLog = JSON.parse(files.get("nodes/redis-master/acl-log.json") ?? "[]") as Record<
      string,
      unknown
    >[];
    expect(aclLog.map(({ username }) => username)).toEqual(
      expect.arrayContaining([cluster.topology.security.application.name, "(unknown user)"]),
    );
    expect(bundle.files.find(({ name }) => name === "logs/redis-slave-1.log")?.omitted).toMatch(
      /omitted 1 line /,
    );
  });

  it("refuses to overwrite an existing file", () => {
    const before = statSync(bundle.file);
    const again = runSupportBundle("--out", bundle.file);
    expect([again.code, again.err]).toEqual([2, expect.stringContaining("the path already exists")]);
    expect(statSync(bundle.file).mtimeMs).toBe(before.mtimeMs);
  });

  it("leaves no files behind when interrupted", async () => {
    const empty = join(cluster.dir, "interrupted");
    mkdirSync(empty);
    const child = spawnVedette(cluster.dir, "support-bundle", "--out", empty);
    let err = "";
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      const before = err;
      err += text;
      // The command waits for the frozen Sentinel, so it cannot finish before the signal arrives. Send only
      // one SIGINT: a second would make it exit immediately.
      if (err.includes("collecting the cluster status") && !before.includes("collecting the cluster status"))
        child.kill("SIGINT");
    });
    const [code] = (await once(child, "exit")) as [number | null];
    expect([code, err]).toEqual([1, expect.stringContaining("interrupted")]);
    expect(readdirSync(empty)).toEqual([]);
  });
});

describe("support bundle of an unreachable cluster", () => {
  let dir: string;
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "vedette-support-"));
    const base = await reserveTestPorts(10);
    writeFileSync(
      join(dir, "vedette.yaml"),
      `redis: { port: ${base} }
sentinel: { port: ${base + 5} }
security: { auth: password, passwordEnv: VEDETTE_TEST_NEVER_SET }
monitoring: { alertmanager: { webhook: "${WEBHOOK}" } }
`,
    );
  });
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  it.each(["local", "docker"])(
    "is created without a cluster, password or %s runtime, and lists what is missing",
    (runtime) => {
      const before = process.env["DOCKER_HOST"];
      process.env["DOCKER_HOST"] = `unix://${dir}/no-engine.sock`;
      try {
        const result = runVedetteSync(
          dir,
          "support-bundle",
          "--runtime",
          runtime,
          "--out",
          `${runtime}.tar.gz`,
          "--json",
        );
        expect(result.code, result.err).toBe(0);
        const { file, missing, redaction } = JSON.parse(result.out) as BundleResult;
        expect(redaction.unreadable).toEqual([
          { path: "passwords in use", reason: expect.stringMatching(/NEVER_SET/) },
        ]);
        const parts = missing.map(({ path }) => path);
        expect(parts).toEqual(expect.arrayContaining(["nodes/redis-master", "nodes/redis-sentinel-1"]));
        const reason = missing.find(({ path }) => path === "logs/redis-master.log")?.reason;
        expect(reason).toMatch(
          runtime === "docker" ? /cannot connect to the Docker engine/ : /no log file was found/,
        );
        const files = unpackArchive(file, dir);
        const findings = JSON.parse(files.get("findings.json") ?? "{}") as { healthy: boolean };
        expect(findings.healthy).toBe(false);
        expect([...files].filter(([, text]) => text.includes(WEBHOOK)).map(([name]) => name)).toEqual([]);
        expect(files.get("topology/as-written.yaml")).toContain('webhook: "[redacted]"');
      } finally {
        if (before === undefined) delete process.env["DOCKER_HOST"];
        else process.env["DOCKER_HOST"] = before;
      }
    },
  );
});
