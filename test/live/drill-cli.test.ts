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
import { pollUntil } from "../../src/clock.ts";
import { listProcessesUsingDir } from "../kit/processes.ts";
import { itExtended } from "../kit/seldom.ts";

const cliPath = fileURLToPath(new URL("../../dist/vedette.js", import.meta.url));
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
  await pollUntil(async () => listProcesses().length === 0, { timeoutMs: 10_000 });
  rmSync(dir, { recursive: true, force: true });
});

/** Starts the command with temporary files of its own, so that everything it leaves is seen. */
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
  // The process that deletes the last file is there for another moment.
  await pollUntil(async () => listProcesses().length === 0, { timeoutMs: 10_000 });
  expect(listSandboxes()).toEqual([]);
  expect(listProcesses()).toEqual([]);
  expect(readFileSync("/proc/mounts", "utf8")).not.toContain(dir);
  expect(existsSync(join(dir, ".vedette"))).toBe(false);
}

describe("vedette drill --sandbox", () => {
  it("practises on a copy, writes JSON and a report, and leaves nothing else", async () => {
    const { said: output, ended: exited } = startDrill(
      "kill",
      "--sandbox",
      "--json",
      "-",
      "--report",
      "report.html",
    );
    expect(await exited, output.err).toBe(0);
    const result = JSON.parse(output.out);
    expect(result).toMatchObject({ schema: 1, cluster: "shop", sandbox: true, ok: true });
    const alert = { name: "RedisFailoverHappened", state: "fired" };
    expect(result.scenarios[0].runs[0].alert).toMatchObject(alert);
    expect(output.err).toContain("the alert RedisFailoverHappened fires");
    expect(result.scenarios[0].runs[0]).toMatchObject({ scenario: "kill", ok: true, writes: { lost: 0 } });
    expect(output.err).toMatch(/^ +\d+ ms {2}redis-master +killed \(SIGKILL\)/m);
    expect(output.err).not.toContain("\u001B[");
    expect(readFileSync(join(dir, "report.html"), "utf8")).toContain("The master&#39;s process is killed");
    await expectNothingLeft();
  });

  itExtended("fills only its own disk", async () => {
    const { said: output, ended: exited } = startDrill("disk-full", "--sandbox", "--json", "disk-full.json");
    expect(await exited, output.err + output.out).toBe(0);
    const [scenario] = JSON.parse(readFileSync(join(dir, "disk-full.json"), "utf8")).scenarios;
    const isRoot = process.getuid?.() === 0;
    expect(scenario.ok === true || !isRoot).toBe(true);
    const alert = { name: "RedisPersistenceFailing", state: "fired" };
    if (isRoot) expect(scenario.runs[0].alert).toMatchObject(alert);
    await expectNothingLeft();
  });

  itExtended("loses everything, and has back what was backed up", async () => {
    const { said: output, ended: exited } = startDrill("restore", "--sandbox", "--json", "-");
    expect(await exited, output.err + output.out).toBe(0);
    const [run] = JSON.parse(output.out).scenarios[0].runs;
    expect(run).toMatchObject({ scenario: "restore", ok: true, writes: { lostOnDisk: 0 } });
    // Else there was nothing to lose, and nothing is proved.
    expect(run.writes.lost).toBeGreaterThan(0);
    expect(run.writes.acknowledged).toBeGreaterThan(run.writes.lost);
    await expectNothingLeft();
  });

  const interruptDrill = async (signal: NodeJS.Signals) => {
    const { child, said: output, ended: exited } = startDrill("hang", "--sandbox");
    expect(await pollUntil(async () => output.err.includes("frozen"), { timeoutMs: 60_000 })).toBe(true);
    expect(listProcesses().length).toBeGreaterThan(6);
    child.kill(signal);
    const code = await exited;
    expect(await pollUntil(async () => listSandboxes().length === 0, { timeoutMs: 20_000 })).toBe(true);
    await expectNothingLeft();
    return code;
  };
  itExtended(
    "leaves nothing when it is killed in the middle",
    async () => void (await interruptDrill("SIGKILL")),
  );
  itExtended("leaves nothing after Ctrl-C in the middle", async () =>
    expect(await interruptDrill("SIGINT")).toBe(1),
  );
});
