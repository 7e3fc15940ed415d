import { parse } from "shell-quote";
import { beforeEach, expect, onTestFinished } from "vitest";
import { connectNode, requireNode } from "../../../src/engine/context.ts";
import type { SkipReason } from "../../../src/features/undo/skip-reasons.ts";
import type { UndoResult } from "../../../src/features/undo/undo-writes.ts";
import type { RedisCommand, RedisConnection } from "../../../src/redis/connection.ts";
import { runVedetteInProcess } from "../cli.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../live-cluster.ts";
import { waitForNextSecond } from "../recovery/next-second.ts";
import { useSharedCluster } from "../shared-cluster.ts";
import { runInOwnSeconds } from "./undo-period.ts";
import { waitFor } from "../wait-timeout.ts";

export type UndoOutput = UndoResult & { code: number | null };

/** Splits a line such as `SET key 1` at its spaces. */
export const toCommand = (line: string) => line.split(" ") as [string, ...string[]];

/** Returns the reasons of the listed keys, by name. */
export const listReasons = ({ skippedKeys }: UndoResult) =>
  Object.fromEntries(skippedKeys.map(({ key, reason }) => [key, reason]));

/** Shares a cluster with an archive, which is empty at the start of each test. */
export function useUndoCluster() {
  const getCluster = useSharedCluster(() =>
    LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 1 }\n${FORCED_FAILOVERS_YAML}backup: { pointInTime: true }\n`,
    ),
  );
  let redis: RedisConnection;
  const run = (...args: string[]) => runVedetteInProcess(getCluster().dir, ...args);

  beforeEach(async () => {
    const cluster = getCluster();
    await cluster.waitForConvergence();
    redis = await connectNode(cluster.ctx, requireNode(cluster.topology, await cluster.getMaster()), 30_000);
    onTestFinished(() => redis.close());
    await redis.call("FLUSHALL");
    const { code, err } = await run("backup", "archive");
    expect(code, err).toBe(0);
    await waitForNextSecond();
  });

  const send = async (...commands: (RedisCommand | string)[]) => {
    const replies = await redis.callPipelined(
      commands.map((each) => (typeof each === "string" ? toCommand(each) : each)),
    );
    expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
    return replies;
  };

  /** Runs a command with `--yes --json`. A result must account for every affected key. */
  const runJson = async (...args: string[]) => {
    const { out, err, code } = await run(...args, "--yes", "--json");
    expect(out, err).toContain('"master"');
    const result = { code, ...JSON.parse(out) } as UndoOutput;
    const { created, replaced, deleted, unchanged, replacedByClients, skipped, remaining } = result;
    if (args.includes("--undo"))
      expect(created + replaced + deleted + unchanged + replacedByClients + skipped + remaining).toBe(
        result.affected,
      );
    return result;
  };

  return {
    getCluster,
    getMaster: () => redis,
    run,
    send,
    sendEach: (count: number, create: (index: number) => RedisCommand | string) =>
      send(...Array.from({ length: count }, (_, index) => create(index))),
    /** Runs commands in seconds of their own, and returns that period. */
    damage: (...commands: (RedisCommand | string)[]) => runInOwnSeconds(redis, () => send(...commands)),
    undo: (period: string, pattern: string, ...args: string[]) =>
      runJson("restore", "--undo", ...period.split(" "), "--keys", pattern, ...args),
    /** Returns the text of a dry run, which reads only what has been archived. */
    preview: async (period: string, ...args: string[]) => {
      const now = Date.now();
      const isArchived = async () =>
        Date.parse((JSON.parse((await run("backup", "archive", "--json")).out) as { until: string }).until) >
        now + 1_000;
      await waitFor("the archive to have the last writes", isArchived, {
        timeoutMs: 30_000,
        intervalMs: 300,
      });
      const { out, err, code } = await run("restore", "--undo", period, ...args, "--dry-run");
      expect(code, err).toBe(0);
      return out;
    },
    /** Runs the first command of a reason's advice that contains `text`, with `key` for its placeholder. */
    followAdvice: (result: UndoResult, reason: SkipReason, text = "", key = "") => {
      const steps = result.advice.find((each) => each.reason === reason)?.steps ?? [];
      const command = steps
        .flatMap((step) => /`vedette (.*)`/.exec(step)?.[1] ?? [])
        .find((each) => each.includes(text));
      expect(command, JSON.stringify(result.advice)).toBeDefined();
      return runJson(...parse(command ?? "").map((word) => (word === "KEY" ? key : (word as string))));
    },
  };
}
