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
import { until } from "../../src/clock.ts";
import { processesBelow } from "../kit/processes.ts";
import { seldom } from "../kit/seldom.ts";

const vedette = fileURLToPath(new URL("../../dist/vedette.js", import.meta.url));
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
  await until(async () => processes().length === 0, { deadlineMs: 10_000 });
  rmSync(dir, { recursive: true, force: true });
});

/** Starts the command with temporary files of its own, so that everything it leaves is seen. */
function start(...args: string[]) {
  const child = spawn(process.execPath, [vedette, "drill", ...args], {
    cwd: dir,
    env: { ...process.env, TMPDIR: dir },
    stdio: ["ignore", "pipe", "pipe"],
  });
  running = child;
  const said = { out: "", err: "" };
  child.stdout.on("data", (chunk) => (said.out += String(chunk)));
  child.stderr.on("data", (chunk) => (said.err += String(chunk)));
  return { child, said, ended: once(child, "exit").then(([code]) => Number(code)) };
}

const processes = () => processesBelow(dir);
const sandboxes = () => readdirSync(dir).filter((name) => name.startsWith("vedette-sandbox-"));

async function expectNothingLeft(): Promise<void> {
  // The process that deletes the last file is there for another moment.
  await until(async () => processes().length === 0, { deadlineMs: 10_000 });
  expect(sandboxes()).toEqual([]);
  expect(processes()).toEqual([]);
  expect(readFileSync("/proc/mounts", "utf8")).not.toContain(dir);
  expect(existsSync(join(dir, ".vedette"))).toBe(false);
}

describe("vedette drill --sandbox", () => {
  it("practises on a copy, writes JSON and a report, and leaves nothing else", async () => {
    const { said, ended } = start("kill", "--sandbox", "--json", "-", "--report", "report.html");
    expect(await ended, said.err).toBe(0);
    const result = JSON.parse(said.out);
    expect(result).toMatchObject({ schema: 1, cluster: "shop", sandbox: true, ok: true });
    const alert = { name: "RedisFailoverHappened", state: "fired" };
    expect(result.scenarios[0].runs[0].alert).toMatchObject(alert);
    expect(said.err).toContain("the alert RedisFailoverHappened fires");
    expect(result.scenarios[0].runs[0]).toMatchObject({ scenario: "kill", ok: true, writes: { lost: 0 } });
    expect(said.err).toMatch(/^ +\d+ ms {2}redis-master +killed \(SIGKILL\)/m);
    expect(said.err).not.toContain("\u001B[");
    expect(readFileSync(join(dir, "report.html"), "utf8")).toContain("The master&#39;s process is killed");
    await expectNothingLeft();
  });

  seldom("fills only its own disk", async () => {
    const { said, ended } = start("disk-full", "--sandbox", "--json", "disk-full.json");
    expect(await ended, said.err + said.out).toBe(0);
    const [scenario] = JSON.parse(readFileSync(join(dir, "disk-full.json"), "utf8")).scenarios;
    const root = process.getuid?.() === 0;
    expect(scenario.ok === true || !root).toBe(true);
    const alert = { name: "RedisPersistenceFailing", state: "fired" };
    if (root) expect(scenario.runs[0].alert).toMatchObject(alert);
    await expectNothingLeft();
  });

  seldom("loses everything, and has back what was backed up", async () => {
    const { said, ended } = start("restore", "--sandbox", "--json", "-");
    expect(await ended, said.err + said.out).toBe(0);
    const [run] = JSON.parse(said.out).scenarios[0].runs;
    expect(run).toMatchObject({ scenario: "restore", ok: true, writes: { lostOnDisk: 0 } });
    // Else there was nothing to lose, and nothing is proved.
    expect(run.writes.lost).toBeGreaterThan(0);
    expect(run.writes.acknowledged).toBeGreaterThan(run.writes.lost);
    await expectNothingLeft();
  });

  const endedBy = async (signal: NodeJS.Signals) => {
    const { child, said, ended } = start("hang", "--sandbox");
    expect(await until(async () => said.err.includes("frozen"), { deadlineMs: 60_000 })).toBe(true);
    expect(processes().length).toBeGreaterThan(6);
    child.kill(signal);
    const code = await ended;
    expect(await until(async () => sandboxes().length === 0, { deadlineMs: 20_000 })).toBe(true);
    await expectNothingLeft();
    return code;
  };
  seldom("leaves nothing when it is killed in the middle", async () => void (await endedBy("SIGKILL")));
  seldom("leaves nothing after Ctrl-C in the middle", async () => expect(await endedBy("SIGINT")).toBe(1));
});
