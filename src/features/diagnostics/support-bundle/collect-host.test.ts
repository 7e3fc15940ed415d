import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { NODE_USERS_FILE } from "../../../render/compose/compose-node-service.ts";
import { collectStateFiles } from "./collect-host.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-state-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function writeTestFile(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text, { mode: 0o600 });
}

it("includes the contents of state records and only the names of other files", () => {
  writeTestFile("cluster.json", "{}");
  writeTestFile("run/desired-state.json", "{}");
  writeTestFile("run/redis-slave-1.wait", "no majority\n");
  writeTestFile("plans/last.json", "x".repeat(300_000));
  writeTestFile("secrets/operator", "hunter2\n");
  writeTestFile("tls/ca.key", "hunter2\n");
  writeTestFile("redis/redis-master/redis.conf", "masterauth hunter2\n");
  writeTestFile("redis/redis-master/secret", "hunter2");
  writeTestFile("redis/redis-master/data/dump.rdb", "hunter2");
  writeTestFile("exporter/passwords.json", '{"a":"hunter2"}');
  writeTestFile("records/run+archive.json", "{}");
  writeTestFile("records/lost-writes+1.keys.json", "hunter2");
  writeTestFile("peers/b/records/lost-writes+1.keys.json", "hunter2");
  writeTestFile("history.jsonl", "{}\n");
  chmodSync(join(dir, "cluster.json"), 0o644);
  const { files, missing } = collectStateFiles(dir);
  expect(files.map(({ name }) => name)).toEqual([
    "state/files.txt",
    "state/cluster.json",
    "state/records/run+archive.json",
    "state/run/desired-state.json",
    "state/run/redis-slave-1.wait",
  ]);
  expect(missing).toEqual([
    { path: "state/plans/last.json", reason: expect.stringContaining("300000 bytes") },
  ]);
  expect(files.map(({ content }) => String(content)).join("")).not.toContain("hunter2");
  const listing = String(files[0]?.content).trimEnd().split("\n");
  expect(listing.find((line) => line.endsWith("  cluster.json"))).toMatch(/^0644 \d+:\d+ +2 \d{4}-/);
  expect(listing.some((line) => line.endsWith("  redis/redis-master/data/dump.rdb"))).toBe(true);
  expect(listing).toHaveLength(26);
});

it("includes the Docker runtime's state records, but not the secrets that its containers mount", () => {
  const records = [
    "docker/container-hashes.json",
    "docker/run/redis-master/peers.env",
    "docker/run/redis-master/wait",
  ];
  const secrets = [
    "docker/secret",
    "docker/grafana-password",
    "docker/docker-compose.vedette.yml",
    "docker/config/docker/alertmanager/alertmanager.yml",
    `docker/tls/redis-master/${NODE_USERS_FILE}`,
  ];
  for (const path of records) writeTestFile(path, "");
  for (const path of secrets) writeTestFile(path, "hunter2");
  const { files } = collectStateFiles(dir);
  expect(files.map(({ name }) => name)).toEqual(["files.txt", ...records].map((path) => `state/${path}`));
  for (const { name, content } of files) expect(String(content), name).not.toContain("hunter2");
});

it("reports the state as missing when the directory does not exist", () => {
  expect(collectStateFiles(join(dir, "none"))).toMatchObject({ files: [], missing: [{ path: "state" }] });
});

it("truncates the directory listing at 2,000 entries", () => {
  mkdirSync(join(dir, "many"));
  for (let n = 0; n < 2_100; n += 1) writeTestFile(`many/${n}`, "");
  expect(collectStateFiles(dir).files[0]?.omitted).toBe("only the first 2000 of 2101 entries are included");
});
