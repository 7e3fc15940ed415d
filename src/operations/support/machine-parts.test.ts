import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { stateParts } from "./machine-parts.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-state-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function put(path: string, text: string): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), text, { mode: 0o600 });
}

it("are notes of Vedette's own, and of everything else its name", () => {
  put("cluster.json", "{}");
  put("run/wanted.json", "{}");
  put("run/redis-slave-1.wait", "no majority\n");
  put("plans/last.json", "x".repeat(300_000));
  put("secrets/operator", "hunter2\n");
  put("tls/ca.key", "hunter2\n");
  put("redis/redis-master/redis.conf", "masterauth hunter2\n");
  put("redis/redis-master/secret", "hunter2");
  put("redis/redis-master/data/dump.rdb", "hunter2");
  put("exporter/passwords.json", '{"a":"hunter2"}');
  put("history.jsonl", "{}\n");
  chmodSync(join(dir, "cluster.json"), 0o644);
  const { parts, missing } = stateParts(dir);
  expect(parts.map(({ name }) => name)).toEqual([
    "state/files.txt",
    "state/cluster.json",
    "state/run/redis-slave-1.wait",
    "state/run/wanted.json",
  ]);
  expect(missing).toEqual([{ part: "state/plans/last.json", why: expect.stringContaining("300000 bytes") }]);
  expect(parts.map(({ content }) => String(content)).join("")).not.toContain("hunter2");
  const listing = String(parts[0]?.content).trimEnd().split("\n");
  expect(listing.find((line) => line.endsWith("  cluster.json"))).toMatch(/^0644 \d+:\d+ +2 \d{4}-/);
  expect(listing.some((line) => line.endsWith("  redis/redis-master/data/dump.rdb"))).toBe(true);
  expect(listing).toHaveLength(19);
});

it("are missing where there is no state, or a directory that cannot be entered", () => {
  expect(stateParts(join(dir, "none"))).toMatchObject({ parts: [], missing: [{ part: "state" }] });
});

it("are listed up to a number", () => {
  mkdirSync(join(dir, "many"));
  for (let n = 0; n < 2_100; n += 1) put(`many/${n}`, "");
  expect(stateParts(dir).parts[0]?.cut).toBe("the first 2000 of 2101 entries");
});
