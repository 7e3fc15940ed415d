import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { runVedetteSync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

afterEach(() => vi.unstubAllEnvs());

// Since Redis 7.2, a server exits if the host lacks the locale in its environment.
it("restarts and verifies backups with a locale that the host lacks, and with an unusable TMPDIR", async () => {
  const cluster = await LiveCluster.createAndStart(
    `${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`,
  );
  onTestFinished(() => cluster.destroy());
  await cluster.writeReplicated("key", "value");
  const run = (...args: string[]) => {
    const { code, out, err } = runVedetteSync(cluster.dir, ...args);
    expect(code, out + err).toBe(0);
    return out;
  };
  const expectVerifiedBackup = () => expect(run("backup", "--json")).toMatch(/"verified": \{\s*"ok": true/);

  for (const name of ["LANG", "LC_ALL", "LC_COLLATE"]) vi.stubEnv(name, "xx_XX.UTF-8");
  expectVerifiedBackup();
  run("restart", "--all-at-once", "--yes");
  expect(await cluster.call("redis-master", "GET", "key")).toBe("value");

  const tooLongForSockets = join(cluster.dir, "x".repeat(100));
  mkdirSync(tooLongForSockets);
  for (const dir of [join(cluster.dir, "deleted"), tooLongForSockets]) {
    vi.stubEnv("TMPDIR", dir);
    expectVerifiedBackup();
  }
});
