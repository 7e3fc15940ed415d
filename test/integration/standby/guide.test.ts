import { globSync, mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { removeTree } from "../../../src/state/state-files.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { readBlocks } from "../../support/recovery/recovery-guides.ts";
import {
  callMaster,
  editConfig,
  runAt,
  SourceSite,
  waitForProgress,
  waitForSameData,
} from "../../support/recovery/two-sites.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const SECTION = "Keep a standby at a second site";

/** Returns the full name of a cluster, as `backup list` at the other site shows it. */
async function findName(cluster: LiveCluster, otherSite: LiveCluster): Promise<string> {
  const listing = await runAt(otherSite, "backup", "list");
  return new RegExp(`\\((${cluster.topology.name}-\\w+), other cluster\\)`).exec(listing)![1]!;
}

/** Adds the guide's settings to a site's file. */
function configureStandby(site: LiveCluster, source: string, identity: string): void {
  const added = parse(readBlocks(SECTION, "yaml")[0]!.replace("shop-1a2b3c4d", source));
  writeFileSync(join(site.dir, added.backup.identityFile), `${identity}\n`, { mode: 0o600 });
  editConfig(site, (yaml) =>
    stringify({ ...parse(yaml), ...added, backup: { ...parse(yaml).backup, ...added.backup } }),
  );
}

async function runSection(heading: string, sites: { source: LiveCluster; standby: LiveCluster }, name = "") {
  for (const line of readBlocks(heading, "sh").join("\n").trim().split("\n")) {
    const [, ...args] = line.replace(/ +#.*/, "").replace("shop-1a2b3c4d", name).split(" ");
    await runAt(line.includes("# at the source") ? sites.source : sites.standby, "--yes", ...args);
  }
}

it("starts a standby, promotes it after a loss, and moves back with the commands of the guide", async () => {
  const identity = await generateIdentity();
  const options = {
    backup: `, recipients: [${await identityToRecipient(identity)}]`,
    yaml: "security: { auth: acl, tls: on }",
  };
  const site = await SourceSite.start(options);
  const first = site.cluster;
  await runAt(first, "backup");
  const created = await site.createStandby(options);
  await removeTree(created.topology.stateDir);
  const name = await findName(first, created);
  configureStandby(created, name, identity);
  await runSection(SECTION, { source: first, standby: created }, name);
  const second = LiveCluster.open(created.dir);
  expect(second.ctx.secrets.passwords).toEqual(first.ctx.secrets.passwords);

  const writtenAt = Date.now();
  await callMaster(first, "SET", "order", "1");
  await waitForSameData(first, second);
  await first.runtime.supervisor.kill();
  await first.killAll();
  const isSilent = async () =>
    (await runVedetteAsync(second.dir, "status")).out.includes("SOURCE_NOT_ARCHIVING");
  await waitFor("the source to count as stopped", isSilent, { timeoutMs: 60_000, intervalMs: 1_000 });
  await runSection("Promote the standby", { source: first, standby: second });
  const { master, lastWriteAt } = JSON.parse(await runAt(second, "promote", "--json"));
  expect(Math.abs(Date.parse(lastWriteAt) - writtenAt)).toBeLessThan(2_000);

  await second.call(master, "SET", "order", "2");
  await second.call(master, "WAIT", "2", "5000");
  await second.kill(master);
  await second.waitForNewMaster(master);
  await second.waitForConvergence();

  await runAt(second, "backup", "archive");
  configureStandby(first, await findName(second, first), identity);
  await runAt(first, "up", "--replace-data", "--yes");
  expect(await callMaster(second, "INCR", "order")).toBe(3);
  await runSection("Move to the standby and back", { source: second, standby: first });
  expect(await callMaster(first, "GET", "order")).toBe("3");
  second.disconnect();
}, 400_000);

it("reports a password rotation at the source until the standby is created again", async () => {
  const identity = await generateIdentity();
  const options = { backup: `, recipients: [${await identityToRecipient(identity)}]`, yaml: "security: on" };
  const site = await SourceSite.start(options);
  await runAt(site.cluster, "backup");
  const standby = await site.createStandby(options);
  await removeTree(standby.topology.stateDir);
  const name = await findName(site.cluster, standby);
  configureStandby(standby, name, identity);
  await runAt(standby, "up", "--credentials-from", name);
  const findDifference = async () => {
    const { findings } = JSON.parse((await runVedetteAsync(standby.dir, "status", "--json")).out);
    return findings.find(({ code }: { code: string }) => code === "STANDBY_CREDENTIALS_DIFFER");
  };
  expect(await findDifference()).toBeUndefined();

  await runAt(site.cluster, "rotate", "password", "--user", "app", "--yes");
  expect(
    await waitFor("the finding", findDifference, { timeoutMs: 60_000, intervalMs: 1_000 }),
  ).toMatchObject({
    severity: "warning",
    message: expect.stringContaining("the password of app"),
    action: expect.stringContaining("docs/runbooks/standby-behind.md"),
  });
  expect(JSON.parse(await runAt(standby, "backup", "list", "--json")).safetyCopies).toEqual([]);
  await runAt(standby, "clean", "--yes");
  await runAt(standby, "up", "--credentials-from", name);
  const { credentials } = await waitForProgress(standby, "a comparison", (each) => "credentials" in each);
  expect(credentials).toEqual({ differing: [], wereSame: true });

  await runAt(site.cluster, "rotate", "--commit", "--force");
  const revoked = await waitFor("the revocation", findDifference, { timeoutMs: 60_000, intervalMs: 1_000 });
  expect(revoked.message).toContain("previous password");
}, 240_000);

it("takes a changed password that the operator supplies after down and up, and reports an unreadable credentials file", async () => {
  const identity = await generateIdentity();
  const dir = mkdtempDisposableSync(join(tmpdir(), "vedette-password-"));
  onTestFinished(() => dir.remove());
  const [sourceFile, standbyFile] = [join(dir.path, "source"), join(dir.path, "standby")];
  const writePassword = (file: string, word: string) =>
    writeFileSync(file, `${word}-long-enough-password\n`, { mode: 0o600 });
  const backup = `, recipients: [${await identityToRecipient(identity)}]`;
  const getOptions = (file: string) => ({ backup, yaml: `security: { auth: acl, passwordFile: ${file} }` });
  for (const file of [sourceFile, standbyFile]) writePassword(file, "first");
  const site = await SourceSite.start(getOptions(sourceFile));
  await runAt(site.cluster, "backup");
  const standby = await site.createStandby(getOptions(standbyFile));
  await removeTree(standby.topology.stateDir);
  const name = await findName(site.cluster, standby);
  configureStandby(standby, name, identity);
  await runAt(standby, "up", "--credentials-from", name);
  const waitForDifferences = (count: number) =>
    waitForProgress(
      standby,
      `${count} differences`,
      ({ credentials }) => credentials?.differing.length === count,
    );

  writePassword(join(dir.path, "next"), "second");
  await runAt(site.cluster, "rotate", "password", "--user", "app", "--from-file", join(dir.path, "next"));
  await runAt(site.cluster, "rotate", "--commit", "--force");
  await waitForDifferences(1);
  writePassword(standbyFile, "second");
  await runAt(standby, "down");
  await runAt(standby, "up");
  await waitForDifferences(0);
  const { id } = standby.topology.redis.nodes[0];
  const login = (word: string) =>
    withNodeConnection(LiveCluster.open(standby.dir).ctx, id, (redis) =>
      redis.call("AUTH", "app", `${word}-long-enough-password`),
    );
  expect(await login("second")).toBe("OK");
  await expect(login("first")).rejects.toThrow("WRONGPASS");

  // The source's supervisor would save the file again.
  await site.cluster.runtime.supervisor.stop(5_000);
  writeFileSync(globSync(join(site.store, "credentials-*.json"))[0]!, "{");
  await waitForProgress(
    standby,
    "a failed comparison",
    ({ credentials }) => credentials?.error !== undefined,
  );
  expect((await runVedetteAsync(standby.dir, "status")).out).toContain(
    "it is unknown whether the standby has",
  );
  await runAt(site.cluster, "backup");
  await waitForProgress(standby, "a comparison", ({ credentials }) => credentials?.error === undefined);
}, 240_000);
