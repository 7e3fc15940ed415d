import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildSync } from "esbuild";
import { expect, it, onTestFinished } from "vitest";
import { repoRoot } from "./repo-files.ts";
import { acquireTestLock } from "./support/runner/test-lock.ts";

function createLockDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "vedette-lock-test-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

/** Requests a lock that another holds, and returns once that has been reported. */
async function startWaiting(dir: string) {
  const messages: string[] = [];
  let isAcquired = false;
  const acquired = acquireTestLock((message) => messages.push(message), dir).then((release) => {
    isAcquired = true;
    release();
  });
  await expect.poll(() => messages).toEqual([expect.stringMatching(/^Waiting for another test run/)]);
  expect(isAcquired).toBe(false);
  return { acquired };
}

it("makes a second run wait, with a message, until the first releases the lock", async () => {
  const dir = createLockDir();
  const release = await acquireTestLock(expect.unreachable, dir);
  const { acquired } = await startWaiting(dir);
  release();
  await acquired;
});

it("releases the lock when its holder is killed", async () => {
  const dir = createLockDir();
  const contents = `import { acquireTestLock } from "./test/support/runner/test-lock.ts";
    acquireTestLock(() => {}, ${JSON.stringify(dir)}).then(() => { console.log("locked"); process.stdin.resume(); });`;
  const { outputFiles } = buildSync({
    stdin: { contents, resolveDir: repoRoot },
    bundle: true,
    platform: "node",
    write: false,
  });
  const holder = spawn(process.execPath, ["-e", outputFiles[0]!.text]);
  onTestFinished(() => void holder.kill("SIGKILL"));
  await once(holder.stdout, "data");
  const { acquired } = await startWaiting(dir);
  holder.kill("SIGKILL");
  await acquired;
});
