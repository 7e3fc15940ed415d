import { copyFileSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { vedette } from "./cli.ts";
import type { LiveCluster } from "./live-cluster.ts";

/**
 * The contents of the backups as read by an intruder who may write to where they are, after he has done his worst there: neither a file elsewhere nor a
 * backup of ours may be gone for it.
 */
export function readableBackups({ dir }: LiveCluster): string {
  const run = (...args: string[]) => vedette(dir, ...args);
  const made = run("backup");
  expect(made.code, made.err).toBe(0);
  const place = join(dir, "backups");
  const ours = readdirSync(place).filter((name) => name.startsWith("dump-"));
  const manifest = ours.find((name) => name.endsWith(".json")) ?? "";
  const data = ours.find((name) => name !== manifest) ?? "";
  const elsewhere = readFileSync(join(dir, "vedette.yaml"), "utf8");

  const id = manifest.replace(/\.json$/, "");
  const plant = (own: string, year: string, file = data.replace(id, own)) => {
    const text = readFileSync(join(place, manifest), "utf8").replaceAll(data, file).replaceAll(id, own);
    writeFileSync(join(place, `${own}.json`), text.replace(/"time": "\d+/, `"time": "${year}`));
    return join(place, file);
  };
  copyFileSync(join(place, data), plant("dump-20990101-000000", "2099"));
  symlinkSync("../vedette.yaml", plant("dump-20010101-000000", "2001"));
  plant("dump-20020101-000000", "2002", "../vedette.yaml");
  for (const args of [["list"], ["verify", "--all"], ["prune", "--apply", "--yes"]]) run("backup", ...args);

  expect(readFileSync(join(dir, "vedette.yaml"), "utf8")).toBe(elsewhere);
  expect(readdirSync(place)).toEqual(expect.arrayContaining(ours));
  expect(run("backup", "show", "latest").out).toContain(id);
  return ours.map((name) => readFileSync(join(place, name), "latin1")).join("\n");
}
