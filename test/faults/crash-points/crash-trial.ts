import type { ChildProcess } from "node:child_process";
import { setTimeout as delay } from "node:timers/promises";
import type { CurrentServer } from "../../support/servers/current-servers.ts";
import { createSeededRandom } from "../../support/seeded-random.ts";
import type { Violation } from "../checker/write-rules.ts";
import { hashText, type Trial, type TrialContext } from "../trial-results.ts";
import { FAULTS, resyncReplicas, type FaultName } from "./inject-faults.ts";
import { LocalCluster } from "./local-cluster.ts";
import { LoopbackCluster } from "./loopback-cluster.ts";
import type { Scenario, Stage } from "./scenario.ts";
import { withStage } from "./with-stage.ts";

/** Saves are slow, so that faults land inside syncs and rewrites. Operations shorten an `info` period above 500 ms. */
const CLUSTER_YAML = `redis: { config: { rdb-key-save-delay: 1000 } }
sentinel: { downAfter: 5s, failoverTimeout: 5s, periods: { info: 1s, publish: 1s, tilt: 5s } }
`;

/** The servers keep running while the command is blocked, so a delayed fault lands inside the work that it has requested. */
const MAX_FAULT_DELAY_MS = 300;

export interface CrashTrialSettings {
  scenario: Scenario;
  /** Null runs the operation undisturbed. */
  crash: { fault: FaultName; point: string } | null;
  server: CurrentServer | null;
  /** A multiple of 3 starts the operation just after a full resync. */
  seed: number;
  /** Receives each crash point that the command passes. */
  onPoint?: (name: string) => void;
}

/** Creates a trial that runs one operation on a new cluster. Its ID determines all of its random choices. */
export function createCrashTrial(settings: CrashTrialSettings): Trial {
  const { scenario, crash, server, seed } = settings;
  const event = crash === null ? "no fault" : `${crash.fault} after ${crash.point}`;
  const id = `${scenario.name}: ${event} [${server?.name ?? "default server"}, seed ${seed}]`;
  return {
    id,
    async run(context) {
      const yaml = CLUSTER_YAML + (server?.yaml ?? "") + ((await scenario.getYaml?.()) ?? "");
      const cluster = await (scenario.isOnHosts ? LoopbackCluster : LocalCluster).create(yaml);
      const random = createSeededRandom(hashText(id));
      return withStage({ cluster, context, random }, (stage) => runOperation(stage, settings, context.log));
    },
  };
}

async function runOperation(
  stage: Stage,
  { scenario, crash, seed, onPoint }: CrashTrialSettings,
  log: TrialContext["log"],
): ReturnType<Trial["run"]> {
  const { cluster, checker, random } = stage;
  const operation = await scenario.prepare(stage);
  await checker.clients.waitForWrite();
  if (seed % 3 === 0) await resyncReplicas(stage);
  let isReached = crash === null;
  let wasKilled = false;
  const handlePoint = async (name: string, command: ChildProcess) => {
    log(`  ${name}`);
    onPoint?.(name);
    if (name !== crash?.point) return;
    isReached = true;
    await delay(random() * MAX_FAULT_DELAY_MS);
    log(`FAULT ${crash.fault}`);
    await FAULTS[crash.fault]({ ...stage, command, log });
    wasKilled = command.killed;
    await checker.sampleDisks();
  };
  await checker.sampleDisks();
  const result = await checker.operator.run(operation.args, (args) =>
    cluster.runWithHook(args, crash?.point ?? null, handlePoint),
  );
  if (result.code !== 0 && (crash === null || !isReached))
    return [{ rule: "harness", detail: `the command failed without a fault: ${result.err}` }];
  if (result.code === null && !wasKilled)
    return [{ rule: "recovery", detail: `the command did not end: ${result.err}` }];

  const recovery = await checker.operator.recover();
  if (recovery.length > 0) return recovery;
  try {
    await operation.complete?.();
  } catch (error) {
    return [{ rule: "recovery", detail: String(error) }];
  }
  const violations = await checker.check();
  const claims = (await operation.listFalseClaims?.(result)) ?? [];
  violations.push(...claims.map((detail): Violation => ({ rule: "false-success", detail })));
  return violations.length === 0 && !isReached ? "not reached" : violations;
}
