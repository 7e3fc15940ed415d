import { expect, it } from "vitest";
import type { Finding } from "../../src/cluster/finding.ts";
import { runVedetteAsync } from "../support/cli.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** Tests that a pod's scripts and a production cluster's protections do not stop unnoticed. */

const YAML = "production: true\nredis: { replicas: 1 }\n";

const cluster = useKubernetesCluster(async () => {
  cluster.configure(`${YAML}backup: { schedule: "0 2 * * *" }\n`);
  await cluster.vedette("up", "--yes");
});

it("reports a pod whose background scripts were killed, until it restarts", async () => {
  // The runner is PID 1, and the server has replaced its shell.
  const script =
    'for dir in /proc/[0-9]*; do pid=${dir#/proc/}; [ "$pid" != 1 ] && [ "$pid" != $$ ] && [ "$(cat "$dir/comm")" = sh ] && pids="${pids:-} $pid"; done; kill -KILL $pids; true';
  await cluster.kubectl("exec", "cache-redis-1", "--", "sh", "-c", script);
  const listStopped = async () => {
    const { out } = await runVedetteAsync(cluster.dir, "status", "--json");
    const { findings } = JSON.parse(out) as { findings: Finding[] };
    return findings.filter(({ code }) => code.startsWith("NODE_SCRIPT"));
  };
  await expect
    .poll(listStopped, { timeout: 180_000, interval: 5_000 })
    .toMatchObject([{ node: "redis-1", message: expect.stringMatching(/observer.*fence.*readiness/) }]);
  await cluster.vedette("restart", "redis-1", "--yes");
  expect(await listStopped()).toEqual([]);
});

it("removes the backup schedule only with consent", async () => {
  cluster.configure(`${YAML}backup: { schedule: off }\n`);
  expect(await runVedetteAsync(cluster.dir, "up", "--yes")).toMatchObject({
    code: 2,
    err: expect.stringContaining("up --accept backups"),
  });
  for (const flags of [["--dry-run"], ["--accept", "backups"]])
    expect(await runVedetteAsync(cluster.dir, "up", ...flags)).toMatchObject({
      code: 0,
      err: expect.stringMatching(/warning: .*production cluster cache: scheduled backups/),
    });
});
