import { spawn, type ChildProcess } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import type { Clock } from "../../../base/clock.ts";
import { parseTopology } from "../../../config/load-topology.ts";
import { touchLock } from "../../../state/file-locks.ts";
import { getProcessIdentity } from "../../../state/process-identity.ts";
import { NO_SECRETS } from "../../interface/credentials.ts";
import { createKubernetesRuntime } from "../../kubernetes/kubernetes-runtime.ts";
import { createSupervisorControl, openControlHostState, type ControlHostState } from "../control-plane.ts";
import { startSupervisorHeartbeat } from "./supervisor-process.ts";

const TOKEN = 1;

let dir: string;
/** Stands in for the supervisor: it holds the lock, but sends no heartbeats. */
let holder: ChildProcess;
let host: ControlHostState;

const clock: Clock = {
  now: () => Date.now(),
  monotonic: () => Date.now(),
  sleep: async (ms) => void vi.advanceTimersByTime(ms),
};

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["Date", "setInterval", "clearInterval"], now: 1_800_000_000_000 });
  dir = mkdtempSync(join(tmpdir(), "vedette-heartbeat-"));
  const { topology } = parseTopology("", join(dir, "vedette.yaml"), "vedette.yaml");
  host = openControlHostState(topology, NO_SECRETS, clock);
  holder = spawn("sleep", ["60"]);
  const lockDir = host.paths.lockDir("supervisor");
  const lock = { ...getProcessIdentity(holder.pid!), token: TOKEN, since: 0, released: false };
  mkdirSync(lockDir, { recursive: true });
  writeFileSync(join(lockDir, "00000001.json"), JSON.stringify(lock));
  touchLock(lockDir, TOKEN, Date.now());
});

afterEach(() => {
  vi.useRealTimers();
  holder.kill("SIGKILL");
  rmSync(dir, { recursive: true });
});

const getSupervisor = () => createSupervisorControl(host);
const isHolderAlive = () => getProcessIdentity(holder.pid!) !== null;

it("counts a supervisor as running during a stall of 30 s, and does not kill it", async () => {
  vi.advanceTimersByTime(30_000);
  expect(await getSupervisor().getStatus()).toMatchObject({ running: true });
  expect(await getSupervisor().killIfHung()).toBeNull();
  expect(isHolderAlive()).toBe(true);
});

it.each([31_000, -7_200_000])(
  "reports and kills a supervisor whose last heartbeat is %i ms old",
  async (ageMs) => {
    const hungSince = Date.now();
    vi.setSystemTime(hungSince + ageMs);
    expect(await getSupervisor().getStatus()).toMatchObject({ running: false, pid: holder.pid, hungSince });
    expect(await getSupervisor().killIfHung()).toBe(holder.pid);
    expect(isHolderAlive()).toBe(false);
  },
);

it("does not kill a supervisor that sends its next heartbeat after a clock jump", async () => {
  onTestFinished(startSupervisorHeartbeat(host.paths, TOKEN));
  vi.setSystemTime(Date.now() + 3_600_000);
  expect(await getSupervisor().getStatus()).toMatchObject({ running: false });
  expect(await getSupervisor().killIfHung()).toBeNull();
  expect(await getSupervisor().getStatus()).toMatchObject({ running: true, pid: holder.pid });
});

it("leaves a hung supervisor on Kubernetes to the liveness probe", async () => {
  const { supervisor } = createKubernetesRuntime(
    { ...host.topology, runtime: "kubernetes" },
    NO_SECRETS,
    "data",
  );
  vi.advanceTimersByTime(31_000);
  expect(await supervisor.getStatus()).toMatchObject({ running: false, pid: holder.pid });
  expect(await supervisor.killIfHung()).toBeNull();
  expect(isHolderAlive()).toBe(true);
});
