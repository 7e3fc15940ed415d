import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { getHelperProcessEnv } from "../../../src/runtimes/shared/os/child-environment.ts";
import { resolvePackageFile } from "../../../src/runtimes/control-plane/package-files.ts";

const SIGNAL_AND_REPORT = `process.kill(process.pid, "SIGUSR1");
  setTimeout(() => console.log(require("node:inspector").url(), process.env.NODE_TLS_REJECT_UNAUTHORIZED), 500)`;

/** Runs code in Node.js, and returns its last line of output. */
function runNode(code: string, env: NodeJS.ProcessEnv): string | undefined {
  const { stdout } = spawnSync(process.execPath, ["-e", code, "--", "vedette", "--version"], {
    env,
    encoding: "utf8",
  });
  return stdout.trim().split("\n").at(-1);
}

it.each(["--inspect-port=0", "--inspect=0"])(
  "has no inspector and verifies TLS servers after an entry point has run with %s",
  (option) => {
    const code = `import(${JSON.stringify(resolvePackageFile("dist/vedette.js"))}).then(() => { ${SIGNAL_AND_REPORT} })`;
    expect(runNode(code, { NODE_OPTIONS: option, NODE_TLS_REJECT_UNAUTHORIZED: "0" })).toBe(
      "undefined undefined",
    );
  },
);

it("cannot open the inspector of a helper process before its entry point has run", () => {
  expect(runNode(SIGNAL_AND_REPORT, getHelperProcessEnv())).toBe("undefined undefined");
});
