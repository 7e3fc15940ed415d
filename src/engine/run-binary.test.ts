import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { VedetteError } from "../base/errors.ts";
import { requireSuccessfulExit, runBinary } from "./run-binary.ts";
import { waitFor } from "../../test/support/wait-timeout.ts";

const runNodeScript = (script: string, options = {}) =>
  runBinary("trying", { path: process.execPath, args: ["-e"] }, [script], options);

it("returns the process's stdout", async () => {
  expect(await runNodeScript("console.log('x'); console.error('y')")).toBe("x\n");
});

it("reports the exit status and the last output lines on failure", async () => {
  await expect(runNodeScript("console.error('no such thing'); process.exit(3)")).rejects.toThrow(
    /^trying: node: exit code 3\n {2}no such thing$/,
  );
  await expect(runNodeScript("process.kill(process.pid, 'SIGKILL')")).rejects.toThrow("killed by SIGKILL");
  await expect(runBinary("trying", { path: "/no/such/program", args: [] }, [])).rejects.toThrow(
    "trying: running program",
  );
});

it("fails if the output is cut, even after a successful exit", async () => {
  const print = `process.stdout.write("x".repeat(${32 * 2 ** 20 + 1}))`;
  await expect(runNodeScript(print)).rejects.toThrow("its output exceeds the size limit");
  const result = { code: 0, exitSignal: null, stdout: "", stderr: "", isCut: true };
  expect(() => requireSuccessfulExit("trying", "node", result)).toThrow("its output exceeds the size limit");
});

it("does not pass REDISCLI_AUTH to the process", async () => {
  process.env["REDISCLI_AUTH"] = "user-password";
  try {
    const print = "console.log(process.env.REDISCLI_AUTH)";
    expect(await runNodeScript(print)).toBe("undefined\n");
  } finally {
    delete process.env["REDISCLI_AUTH"];
  }
});

it("kills a process that ignores SIGTERM when the signal aborts", async () => {
  const controller = new AbortController();
  const reason = new VedetteError("interrupted");
  const readyFile = join(mkdtempSync(join(tmpdir(), "vedette-program-")), "deaf");
  const script = `trap '' TERM; : >"$0"; while :; do sleep 0.05; done`;
  const running = runBinary("trying", { path: "sh", args: [] }, ["-c", script, readyFile], {
    signal: controller.signal,
  });
  const rejected = expect(running).rejects.toBe(reason);
  await waitFor("the program to create its ready file", async () => existsSync(readyFile), {
    timeoutMs: 10_000,
    intervalMs: 5,
  });
  const startedAt = performance.now();
  controller.abort(reason);
  await rejected;
  expect(performance.now() - startedAt).toBeGreaterThan(1_500);
});

it("does not start a process if the signal has already aborted", async () => {
  await expect(
    runNodeScript("process.exit(1)", { signal: AbortSignal.abort(new VedetteError("too late")) }),
  ).rejects.toThrow("too late");
});
