import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { getProcessIdentity } from "../../../src/state/process-identity.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { createRunner, type VedetteRunner } from "../../support/recovery/lost-cluster.ts";
import { openTerminal } from "../../support/attacks/terminal-session.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
let run: VedetteRunner;
let id: string;

beforeAll(async () => {
  cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}`);
  await cluster.waitForConvergence();
  run = createRunner(cluster.dir);
  await cluster.writeReplicated("order", "1");
  id = JSON.parse(await run("backup", "--json")).id;
  await run("connect-master", "--", "DEL", "order");
});
afterAll(() => cluster.destroy());

/** Starts a restore in a terminal, and waits until it shows `prompt`. */
async function startRestore(options: string, prompt: string) {
  const line = `echo $$ >pid; exec ${process.execPath} ${resolve("dist/vedette.js")} restore ${id} ${options}`;
  const terminal = openTerminal(line, cluster.dir);
  await terminal.typeAfter(prompt, "");
  return { terminal, pid: Number(readFileSync(join(cluster.dir, "pid"), "utf8")) };
}

it.each([
  ["--keys '*'", "Copy 1 key", "SIGTERM"],
  ["", "Replace all data in", "SIGHUP"],
  ["--keys '*'", "Copy 1 key", "a lost terminal"],
  ["--inspect", "scratch.sock", "SIGTERM"],
])(
  "holds no lock at the prompt of `restore %s`, which shows %j, and ends on %s",
  async (options, prompt, signal) => {
    const { pid, terminal } = await startRestore(options, prompt);
    const isUnlocked = async () => !(await cluster.runtime.store.isLocked("backup"));
    await waitFor("the lock to be free", isUnlocked, { timeoutMs: 5_000 });
    if (signal.startsWith("SIG")) process.kill(pid, signal);
    else terminal.hangUp();
    await waitFor("the restore to exit", async () => getProcessIdentity(pid) === null, { timeoutMs: 20_000 });
    expect(readdirSync(cluster.topology.stateDir).filter((name) => name.includes(`-${pid}-`))).toEqual([]);
    expect(await run("connect-master", "--", "EXISTS", "order")).toBe("0");
  },
);

it("continues after a backup has run during the prompt, and waits for one that still runs", async () => {
  const { terminal } = await startRestore("--keys '*'", "Copy 1 key");
  await run("backup");
  const lock = await cluster.runtime.store.acquireLock("backup");
  await terminal.typeAfter("", "y");
  await terminal.typeAfter("waiting for another backup task", "");
  await lock.release();
  await terminal.readAll();
  expect(await run("connect-master", "--", "GET", "order")).toBe("1");
  await run("connect-master", "--", "DEL", "order");
});
