import { spawn } from "node:child_process";
import { once } from "node:events";
import { buildSync } from "esbuild";
import { expect, it, onTestFinished } from "vitest";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { repoRoot } from "./repo-files.ts";
import { acquireTestLock } from "./support/test-lock.ts";

/** Requests a lock that another holds, and returns once the holder has identified itself. */
async function startWaiting(port: number, holderPid: number | undefined) {
  const messages: string[] = [];
  let isAcquired = false;
  const acquired = acquireTestLock((message) => messages.push(message), port).then((release) => {
    isAcquired = true;
    release();
  });
  await expect
    .poll(() => messages)
    .toEqual([
      expect.stringMatching(/^Waiting for another test run/),
      expect.stringContaining(`process ${holderPid} `),
    ]);
  expect(isAcquired).toBe(false);
  return { acquired };
}

it("makes a second run wait, with a message, until the first releases the lock", async () => {
  const { first: port } = await reservePorts(1, Date.now());
  const release = await acquireTestLock(expect.unreachable, port);
  const { acquired } = await startWaiting(port, process.pid);
  release();
  await acquired;
});

it("releases the lock when its holder is killed", async () => {
  const { first: port } = await reservePorts(1, Date.now());
  const contents = `import { acquireTestLock } from "./test/support/test-lock.ts";
    acquireTestLock(() => {}, ${port}).then(() => { console.log("locked"); process.stdin.resume(); });`;
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: repoRoot },
    bundle: true,
    platform: "node",
    write: false,
  });
  const holder = spawn(process.execPath, ["-e", outputFiles[0]!.text]);
  onTestFinished(() => void holder.kill("SIGKILL"));
  await once(holder.stdout, "data");
  const { acquired } = await startWaiting(port, holder.pid);
  holder.kill("SIGKILL");
  await acquired;
});
