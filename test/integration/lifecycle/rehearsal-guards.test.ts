import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { readStateDirMarker } from "../../../src/state/state-marker.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

it("refuses the steps of a rehearsal whose file still selects production", async () => {
  const identity = await generateIdentity();
  const backup = `backup: { pointInTime: true, recipients: [${await identityToRecipient(identity)}] }\n`;
  const yaml = `redis: { port: BASE, replicas: 0 }\n${ONE_SENTINEL_YAML}security: { auth: password }\n${backup}`;
  const cluster = await LiveCluster.create(yaml);
  onTestFinished(() => cluster.destroy());
  const { dir, topology, runtime } = cluster;
  const run = async (expected: number, ...args: string[]) => {
    const { code, out, err } = await runVedetteAsync(dir, ...args);
    expect(code, out + err).toBe(expected);
    return err;
  };
  const upFrom = (name: string) => ["up", "--credentials-from", name, "--identity", "identity"];
  writeFileSync(join(dir, "identity"), identity, { mode: 0o600 });
  await run(0, "up");
  await run(0, "backup");
  const { id = "", protections } = readStateDirMarker(runtime.paths) ?? {};
  // Production has replaced an earlier cluster, whose credentials it has.
  const saved = join(topology.backup.dir, `credentials-${id}.json`);
  const earlier = join(topology.backup.dir, "credentials-earlier1.json");
  cpSync(saved, earlier);
  writeFileSync(earlier, readFileSync(earlier, "utf8").replaceAll(id, "earlier1"));

  const file = join(dir, "vedette.yaml");
  const original = readFileSync(file, "utf8");
  const rehearsal = original.replace("pointInTime: true, ", "");
  writeFileSync(file, rehearsal);
  for (const name of [`${topology.name}-${id.slice(0, 8)}`, topology.name])
    expect(await run(1, ...upFrom(name))).toContain("selects that cluster itself");
  for (const args of [upFrom(`${topology.name}-earlier1`), ["clean", "--yes"]])
    expect(await run(1, ...args)).toMatch(/vedette.yaml lacks: point-in-time recovery.*nothing was changed/);
  expect(readStateDirMarker(runtime.paths)?.protections).toEqual(protections);

  writeFileSync(file, original);
  await run(0, ...upFrom(`${topology.name}-earlier1`)); // a replacement repeats its first command
  await run(0, "clean", "--dry-run");
  writeFileSync(file, rehearsal);
  await run(0, "up");
  await run(0, "clean", "--yes");
  expect(existsSync(topology.stateDir)).toBe(false);
}, 180_000);
