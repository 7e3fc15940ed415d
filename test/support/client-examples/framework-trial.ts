import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pollUntil } from "../../../src/base/clock.ts";
import { listAdditionalUsers } from "../../../src/config/additional-users.ts";
import { FRAMEWORK_RECIPES } from "../../../src/features/connect/recipes/framework-recipes.ts";
import { formatPasswordHashRule } from "../../../src/runtimes/shared/node-config/auth-config.ts";
import { createClientConfig } from "./client-configs.ts";
import { ExampleClient, type CommandLine } from "./example-client.ts";
import { formatNpmInstall, runBuildStep } from "./client-libraries.ts";
import {
  causeFailover,
  readClientEnv,
  waitForSteadyWrites,
  type ClientFault,
  type TrialCluster,
} from "./failover-trial.ts";
import { FRAMEWORK_DRIVERS, FRAMEWORK_PACKAGES, type FrameworkDriver } from "./framework-drivers.ts";

export const FRAMEWORK_FAULTS = ["switchover", "crash", "frozen master"] as const satisfies ClientFault[];
export type FrameworkFault = (typeof FRAMEWORK_FAULTS)[number];

/** The result of a fault for one framework. */
export interface FrameworkOutcome {
  /** True if a job that was submitted after the failover has run. */
  hasRecovered: boolean;
  /** The longest time in which no job ran. */
  gapMs: number;
  /** The errors that reached the code that submits jobs. */
  errors: string[];
  /** The number of accepted jobs that never ran, or of new sessions that were not found. */
  lost: number;
  /** The number of additional runs. */
  repeated: number;
  stderr: string;
}

interface Application {
  driver: FrameworkDriver;
  worker: ExampleClient;
  sender: ExampleClient;
}

/** Below `node_modules`, so that the imports of BullMQ and ioredis resolve. */
const INSTALL_DIR = resolve("node_modules/.cache/frameworks");
/** How long to wait for outstanding jobs, in ms. BullMQ runs a stalled job again within a minute. */
const REDELIVERY_TIMEOUT_MS = 70_000;

/** Installs the frameworks that come from npm. scripts/bootstrap.sh installs the others. */
export async function installFrameworks(): Promise<void> {
  await runBuildStep({ command: formatNpmInstall(...FRAMEWORK_PACKAGES) }, INSTALL_DIR);
}

const OWN_USER_PASSWORD = "framework-password";

/** Returns a `user` directive for each framework, with only the rules that its recipe prints. */
export function listFrameworkUsers(): string[] {
  const config = createClientConfig("security: on");
  return FRAMEWORK_RECIPES.map(
    ({ name, render }) =>
      `${name} on ${formatPasswordHashRule(OWN_USER_PASSWORD)} ${/these rules: (.*)/.exec(render(config))?.[1]}`,
  );
}

/** Returns the settings of a secured cluster whose application has only the channels that the recipes print. */
export function renderFrameworkYaml(): string {
  const channels = listFrameworkUsers().flatMap((user) => user.match(/(?<= &)\S+/g) ?? []);
  return `profile: store\nsecurity: { auth: acl, tls: on, application: { channels: ${JSON.stringify(channels)} } }\n`;
}

/**
 * Runs the output of `connect-info` for all frameworks through one fault, at the same time. They connect as the users from
 * `listFrameworkUsers` if the cluster has those.
 * @param baseline a running client whose statistics are reset just before the fault
 * @returns the outcomes by framework name
 */
export async function runFrameworkTrial(
  cluster: TrialCluster,
  fault: FrameworkFault,
  baseline?: ExampleClient,
): Promise<Map<string, FrameworkOutcome>> {
  const hasOwnUser = listAdditionalUsers(cluster.ctx.topology.redis.nodes).length > 0;
  const env = {
    ...readClientEnv(cluster.ctx.topology),
    ...(hasOwnUser && { REDIS_PASSWORD: OWN_USER_PASSWORD }),
  };
  const applications: Application[] = [];
  const listProcesses = () => applications.flatMap(({ worker, sender }) => [worker, sender]);
  try {
    for (const driver of FRAMEWORK_DRIVERS) {
      const userArgs = hasOwnUser ? ["--user", driver.name] : [];
      const recipe = await cluster.runCommand("connect-info", "--client", driver.name, ...userArgs);
      const start = (command: CommandLine) => startFrameworkProcess(driver, recipe, command, env);
      const worker = start(driver.worker);
      applications.push({ driver, worker, sender: driver.sender === null ? worker : start(driver.sender) });
    }
    for (const { worker, sender } of applications) {
      await worker.waitForWrites(5).catch((error: unknown) => {
        process.stderr.write(`${sender.errors.at(-1) ?? ""}\n${sender.formatStderr()}\n`);
        throw error;
      });
    }
    await causeFailover(cluster, [...listProcesses(), ...(baseline === undefined ? [] : [baseline])], fault);
    const outcomes = applications.map(
      async (each) => [each.driver.name, await measureRecovery(each)] as const,
    );
    return new Map(await Promise.all(outcomes));
  } finally {
    await Promise.all([...new Set(listProcesses())].map((client) => client.stop()));
  }
}

/** Starts the worker or the sender of a recipe. */
export function startFrameworkProcess(
  driver: FrameworkDriver,
  recipe: string,
  command: CommandLine,
  env: Record<string, string>,
): ExampleClient {
  mkdirSync(INSTALL_DIR, { recursive: true });
  const dir = mkdtempSync(join(INSTALL_DIR, "recipe-"));
  for (const [name, text] of Object.entries(driver.listFiles(recipe))) writeFileSync(join(dir, name), text);
  return ExampleClient.spawn(driver.name, command, dir, env);
}

/** Call it once the Sentinels report the new master. */
async function measureRecovery({ driver, worker, sender }: Application): Promise<FrameworkOutcome> {
  const lastSubmitted = Math.max(...sender.submitted);
  // A worker first catches up with older jobs, and may have resumed only for those that it had fetched.
  const hasRunNewJob = async () => Math.max(...worker.acknowledged) > lastSubmitted + 1;
  // allow-poll: the outcome reports a worker that does not recover
  const hasRecovered =
    (await pollUntil(hasRunNewJob, { timeoutMs: 40_000 })) === true && (await waitForSteadyWrites(worker));
  const newest = Math.max(...worker.acknowledged);
  const jobs = sender.submitted.filter((job) => job < newest);
  const countLost = () => jobs.filter((job) => !worker.acknowledged.includes(job)).length;
  if (driver.stores === "jobs")
    // allow-poll: the outcome reports the jobs that are still missing
    await pollUntil(async () => countLost() === 0, { timeoutMs: REDELIVERY_TIMEOUT_MS });
  return {
    hasRecovered,
    gapMs: worker.getLongestGapMs(),
    errors: [...sender.errors],
    lost: countLost(),
    repeated: worker.acknowledged.length - new Set(worker.acknowledged).size,
    stderr: [...new Set([worker, sender])].map((client) => client.formatStderr()).join("\n"),
  };
}
