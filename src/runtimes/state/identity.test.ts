import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { pollUntil } from "../../clock.ts";
import { getProcessIdentity, isProcessAlive, getOwnProcessIdentity } from "./identity.ts";

describe("the identity of a process", () => {
  it("is its own, and stays the same while it lives", async () => {
    const child = spawn("sleep", ["60"]);
    await once(child, "spawn");
    const identity = getProcessIdentity(child.pid ?? 0);
    expect(identity).toMatchObject({ pid: child.pid });
    expect(identity?.start).toMatch(/^\S+$/);
    expect(isProcessAlive(identity!)).toBe(true);
    expect(getOwnProcessIdentity()).toEqual(getProcessIdentity(process.pid));
    child.kill("SIGKILL");
    await once(child, "exit");
    expect(isProcessAlive(identity!)).toBe(false);
  });

  it("is not that of another process with the same pid, nor of another boot", () => {
    const own = getOwnProcessIdentity();
    expect(isProcessAlive({ ...own, start: "1" })).toBe(false);
    expect(isProcessAlive({ ...own, boot: "another" })).toBe(false);
  });

  it("is found of a process with a name that looks like the end of one", async () => {
    const child = spawn("sh", [
      "-c",
      'cp "$(command -v sleep)" "/tmp/x) R 1 $$" && exec "/tmp/x) R 1 $$" 60',
    ]);
    const getCommandName = () =>
      spawnSync("ps", ["-o", "comm=", "-p", String(child.pid)], { encoding: "utf8" }).stdout;
    await pollUntil(async () => getCommandName().startsWith("x) R"), { timeoutMs: 5_000 });
    const identity = getProcessIdentity(child.pid ?? 0);
    spawnSync("rm", ["-f", `/tmp/x) R 1 ${child.pid}`]);
    child.kill("SIGKILL");
    await once(child, "exit");
    // Started within this boot, after this very test process.
    expect(Number(identity?.start)).toBeGreaterThanOrEqual(Number(getOwnProcessIdentity().start));
  });

  it.runIf(process.platform === "linux")(
    "is none for a zombie, which nobody but its parent can end",
    async () => {
      // It ends only after the shell has become a sleep, which reaps nobody.
      const parent = spawn("sh", ["-c", "sleep 0.3 & echo $!; exec sleep 60"]);
      const [line] = (await once(parent.stdout, "data")) as [Buffer];
      const zombie = Number(line.toString());
      const dead = await pollUntil(async () => getProcessIdentity(zombie) === null, { timeoutMs: 5_000 });
      const state = spawnSync("ps", ["-o", "stat=", "-p", String(zombie)], { encoding: "utf8" }).stdout;
      parent.kill("SIGKILL");
      expect(dead).toBe(true);
      expect(state).toMatch(/^Z/);
    },
  );
});
