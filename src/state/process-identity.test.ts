import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { pollUntil } from "../base/clock.ts";
import { getProcessIdentity, isProcessAlive, getOwnProcessIdentity } from "./process-identity.ts";
import { waitFor } from "../../test/support/wait-timeout.ts";

describe("process identity", () => {
  it("stays valid until the process exits", async () => {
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

  it("does not match the same PID with another start time or boot ID", () => {
    const own = getOwnProcessIdentity();
    expect(isProcessAlive({ ...own, start: "1" })).toBe(false);
    expect(isProcessAlive({ ...own, boot: "another" })).toBe(false);
  });

  it("is parsed correctly if the command name contains a closing parenthesis", async () => {
    const child = spawn("sh", [
      "-c",
      'cp "$(command -v sleep)" "/tmp/x) R 1 $$" && exec "/tmp/x) R 1 $$" 60',
    ]);
    const getCommandName = () =>
      spawnSync("ps", ["-o", "comm=", "-p", String(child.pid)], { encoding: "utf8" }).stdout;
    await waitFor(
      "the child process to change its command name",
      async () => getCommandName().startsWith("x) R"),
      { timeoutMs: 5_000, describeState: getCommandName },
    );
    const identity = getProcessIdentity(child.pid ?? 0);
    spawnSync("rm", ["-f", `/tmp/x) R 1 ${child.pid}`]);
    child.kill("SIGKILL");
    await once(child, "exit");
    // The child started after this test process, in the same boot.
    expect(Number(identity?.start)).toBeGreaterThanOrEqual(Number(getOwnProcessIdentity().start));
  });

  it.runIf(process.platform === "linux")("is null for a zombie", async () => {
    // The child exits only after the shell has been replaced by `sleep`, which never reaps it.
    const parent = spawn("sh", ["-c", "sleep 0.3 & echo $!; exec sleep 60"]);
    const [line] = (await once(parent.stdout, "data")) as [Buffer];
    const zombie = Number(line.toString());
    // allow-poll: the test must kill the parent before it asserts the result
    const dead = await pollUntil(async () => getProcessIdentity(zombie) === null, { timeoutMs: 5_000 });
    const state = spawnSync("ps", ["-o", "stat=", "-p", String(zombie)], { encoding: "utf8" }).stdout;
    parent.kill("SIGKILL");
    expect(dead).toBe(true);
    expect(state).toMatch(/^Z/);
  });
});
