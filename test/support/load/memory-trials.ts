import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import { expect } from "vitest";
import { isCommandPart, renderRemedyPart } from "../../../src/base/remedy.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import type { toTopJson } from "../../../src/features/resource-usage/top-report.ts";
import type { RedisCommand } from "../../../src/redis/connection.ts";
import { runVedetteInProcess } from "../cli.ts";
import type { LiveCluster } from "../live-cluster.ts";

export const MASTER = "redis-master";

/** Sends the commands in pipelines. Returns false as soon as the master refuses one. */
export function write(
  cluster: LiveCluster,
  count: number,
  create: (index: number) => RedisCommand,
  database = 0,
) {
  return withNodeConnection(
    cluster.ctx,
    MASTER,
    async (redis) => {
      await redis.call("SELECT", database);
      for (let start = 0; start < count; start += 500) {
        const batch = Array.from({ length: Math.min(500, count - start) }, (_, index) =>
          create(start + index),
        );
        if ((await redis.callPipelined(batch)).some((reply) => reply instanceof Error)) return false;
      }
      return true;
    },
    30_000,
  );
}

export async function readTop(cluster: LiveCluster, ...args: string[]) {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, "top", "--json", ...args);
  expect(code, err).toBe(0);
  return (JSON.parse(out) as ReturnType<typeof toTopJson>).memory;
}

/** Runs shell commands in which `vedette` is the built CLI. */
export function runShell(cluster: LiveCluster, script: string): string {
  const prelude = `vedette() { "${process.execPath}" "${resolve("dist/vedette.js")}" "$@"; }`;
  return execFileSync("sh", ["-ec", `${prelude}\n${script}`], {
    cwd: cluster.dir,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    maxBuffer: 2 ** 26,
  });
}

/** Runs the first Vedette command of a finding's remedy other than `up`, as a user would paste it. Returns its output. */
export function runFirstCommand(cluster: LiveCluster, { remedy }: Finding): string {
  const command = remedy.filter(isCommandPart).find(({ args }) => args[0] !== "up");
  if (command === undefined) throw new Error("the remedy has no command to run");
  return runShell(cluster, renderRemedyPart(command).text);
}
