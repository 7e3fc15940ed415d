import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { listProcessesUsingDir } from "../../support/processes.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const cliPath = fileURLToPath(new URL("../../../dist/vedette.js", import.meta.url));
const TOPOLOGY =
  "name: shop\nproduction: true\nsentinel: { downAfter: 2s, periods: { info: 500ms, publish: 300ms } }\n";

let dir: string;
let running: ChildProcess | null = null;

beforeEach(() => {
  dir = realpathSync(mkdtempSync(join(tmpdir(), "vedette-drill-cli-")));
  writeFileSync(join(dir, "vedette.yaml"), TOPOLOGY);
});

afterEach(async () => {
  if (running !== null && running.exitCode === null && running.signalCode === null) running.kill("SIGKILL");
  running = null;
  await waitFor("the sandbox's processes to exit", async () => listProcesses().length === 0, {
    timeoutMs: 10_000,
    describeState: listProcesses,
  });
  rmSync(dir, { recursive: true, force: true });
});

/** Starts `vedette drill` with its own `TMPDIR`, so that the test can detect leftover files. */
function startDrill(...args: string[]) {
  const child = spawn(process.execPath, [cliPath, "drill", ...args], {
    cwd: dir,
    env: { ...process.env, TMPDIR: dir },
    stdio: ["ignore", "pipe", "pipe"],
  });
  running = child;
  const output = { out: "", err: "" };
  child.stdout.on("data", (chunk) => (output.out += String(chunk)));
  child.stderr.on("data", (chunk) => (output.err += String(chunk)));
  return { child, said: output, ended: once(child, "exit").then(([code]) => Number(code)) };
}

const listProcesses = () => listProcessesUsingDir(dir);
const listSandboxes = () => readdirSync(dir).filter((name) => name.startsWith("vedette-sandbox-"));

async function expectNothingLeft(): Promise<void> {
  // The cleanup process keeps running briefly after it deletes the last file.
  await waitFor("the sandbox's processes to exit", async () => listProcesses().length === 0, {
    timeoutMs: 10_000,
    describeState: listProcesses,
  });
  expect(listSandboxes()).toEqual([]);
  expect(listProcesses()).toEqual([]);
  expect(readFileSync("/proc/mounts", "utf8")).not.toContain(dir);
  expect(existsSync(join(dir, ".vedette"))).toBe(false);
}

describe("vedette drill --sandbox", () => {
  it("runs the drill on a sandbox cluster, writes JSON and a report, and cleans up", async () => {
    const { said: output, ended: exited } = startDrill(
      "kill",
      "--sandbox",
      "--json",
      "--report",
      "report.html",
    );
    expect(await exited, output.err).toBe(0);
    const result = JSON.parse(output.out);
    expect(result).toMatchObject({ schema: 1, cluster: "shop", sandbox: true, ok: true });
    const alert = { name: "RedisFailoverHappened", state: "fired" };
    expect(result.scenarios[0].runs[0].alert).toMatchObject(alert);
    expect(output.err).toContain("alert RedisFailoverHappened fired");
    expect(result.scenarios[0].runs[0]).toMatchObject({ scenario: "kill", ok: true, writes: { lost: 0 } });
    expect(output.err).toMatch(/^ +\d+ ms {2}redis-master +killed \(SIGKILL\)/m);
    expect(output.err).not.toContain("\u001B[");
    expect(readFileSync(join(dir, "report.html"), "utf8")).toContain("The master&#39;s process is killed");
    await expectNothingLeft();
  });

  it("fills only the sandbox's disk in the disk-full scenario", async () => {
    const { said: output, ended: exited } = startDrill("disk-full", "--sandbox", "--json");
    expect(await exited, output.err + output.out).toBe(0);
    const [scenario] = JSON.parse(output.out).scenarios;
    const isRoot = process.getuid?.() === 0;
    expect(scenario.ok === true || !isRoot).toBe(true);
    const alert = { name: "RedisPersistenceFailing", state: "fired" };
    if (isRoot) expect(scenario.runs[0].alert).toMatchObject(alert);
    await expectNothingLeft();
  });

  it.for([
    ["memory-full", "drill:report:*", "RedisWritesFailing"],
    ["overload", "EVAL from drill-report-*", "RedisMainThreadBusy"],
  ])("names the planted cause in the %s scenario", async ([id = "", measured, name]) => {
    const { said: output, ended: exited } = startDrill(id, "--sandbox", "--json");
    expect(await exited, output.err + output.out).toBe(0);
    const [run] = JSON.parse(output.out).scenarios[0].runs;
    expect(run.checks).toContainEqual(expect.objectContaining({ id: "diagnosis", measured, ok: true }));
    expect(run.alert).toMatchObject({ name, state: "fired" });
    await expectNothingLeft();
  });

  it("recovers the backed-up data after a total loss in the restore scenario", async () => {
    const { said: output, ended: exited } = startDrill("restore", "--sandbox", "--json");
    expect(await exited, output.err + output.out).toBe(0);
    const [run] = JSON.parse(output.out).scenarios[0].runs;
    expect(run).toMatchObject({ scenario: "restore", ok: true, writes: { lostOnDisk: 0 } });
    // Without lost writes, the test would not show that the data was destroyed.
    expect(run.writes.lost).toBeGreaterThan(0);
    expect(run.writes.acknowledged).toBeGreaterThan(run.writes.lost);
    await expectNothingLeft();
  });

  const interruptDrill = async (signal: NodeJS.Signals) => {
    const { child, said: output, ended: exited } = startDrill("hang", "--sandbox");
    await waitFor("the sandbox's master is frozen", async () => output.err.includes("frozen"), {
      timeoutMs: 150_000,
    });
    expect(listProcesses().length).toBeGreaterThan(6);
    child.kill(signal);
    const code = await exited;
    await waitFor("the sandbox to be deleted", async () => listSandboxes().length === 0, {
      timeoutMs: 20_000,
      describeState: listSandboxes,
    });
    await expectNothingLeft();
    return code;
  };
  it("cleans up after it is killed during a drill", async () => void (await interruptDrill("SIGKILL")));
  it("cleans up after Ctrl-C during a drill", async () => expect(await interruptDrill("SIGINT")).toBe(1));
});
