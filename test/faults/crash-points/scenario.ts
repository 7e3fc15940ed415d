import type { Checker } from "../checker/checker.ts";
import type { CommandRecord } from "../checker/operator.ts";
import type { ProcessCluster } from "./process-cluster.ts";

/** The number of writes before the fill. With the slow saves of the trials, a save then takes more than half a second. */
export const INITIAL_KEYS = 500;

/** The replica on which the operations act. */
export const REPLICA = "redis-slave-1";

export interface Stage {
  cluster: ProcessCluster;
  checker: Checker;
  random: () => number;
  /** Registers work to do at the end of the trial. */
  onCleanup: (cleanUp: () => Promise<void>) => void;
}

export interface PreparedOperation {
  /** The command whose crash points are tested. */
  args: string[];
  /** Runs after the recovery, and completes a procedure that takes several commands. */
  complete?: () => Promise<void>;
  /** Lists what contradicts the success of a command. `result` is that of `args`. */
  listFalseClaims?: (result: CommandRecord) => Promise<string[]>;
}

/** An operation under test. A scenario names no step and no fault: the harness finds the former and injects the latter. */
export interface Scenario {
  name: string;
  /** True if it uses the Redis on `PATH` next to the cluster, which must then run the same server. */
  needsInstalledServer?: boolean;
  /** True for the hosts runtime instead of the local one. */
  isOnHosts?: boolean;
  /** Returns additional keys of `vedette.yaml`. */
  getYaml?: () => Promise<string>;
  /** Brings a new, empty cluster into the state before the operation, and starts the clients. */
  prepare(stage: Stage): Promise<PreparedOperation>;
}

/** Runs a command that must succeed, and returns its stdout. */
export async function runCommand({ checker }: Stage, ...args: string[]): Promise<string> {
  const { code, out, err } = await checker.operator.run(args);
  if (code !== 0) throw new Error(`vedette ${args.join(" ")} exited with ${code}:\n${err}${out}`);
  return out;
}

/** Writes the initial keys to the first master, and brings it to the workload's fill level. */
export async function fillCluster({ cluster, checker }: Stage): Promise<void> {
  await checker.clients.writeBatch(cluster.dataNodes[0]!, INITIAL_KEYS);
  await checker.clients.fillServer(cluster.dataNodes[0]!);
}

/** Writes the initial keys, and starts the clients. */
export async function startLoad(stage: Stage): Promise<void> {
  await fillCluster(stage);
  stage.checker.clients.start();
}

/** Returns true if `status` reports a finding with this code. */
export async function hasFinding({ checker }: Stage, code: string): Promise<boolean> {
  return (await checker.operator.readFindings()).some((finding) => finding.code === code);
}
