import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { VedetteError } from "../../../src/base/errors.ts";
import type { HostReader } from "../../../src/features/hosts/host-state-files.ts";

/**
 * Returns a session for the host `a` that runs its commands on this machine as the current user, and an empty state directory.
 *
 * @param banner the output of a login script
 */
export function createLocalHostReader({ hasUser = true, banner = "" } = {}): {
  session: HostReader;
  stateDir: string;
} {
  const stateDir = mkdtempSync(join(tmpdir(), "vedette-host-"));
  onTestFinished(() => rmSync(stateDir, { recursive: true }));
  const setpriv = hasUser ? 'until [ "$1" = cat ] || [ "$1" = sh ]; do shift; done; exec "$@"' : "exit 1";
  writeFileSync(join(stateDir, "setpriv"), `#!/bin/sh\n${setpriv}\n`, { mode: 0o755 });
  const env = { PATH: `${stateDir}:${process.env["PATH"]}` };
  const session: HostReader = {
    host: { name: "a", ssh: "a" },
    formatLoginCommand: () => "ssh a",
    async run(action, [program = "", ...args]) {
      const { status, stdout, stderr } = spawnSync(program, args, { env, encoding: "utf8" });
      if (status !== 0) throw new VedetteError(`host a: ${action}: ${stderr.trim()}`);
      return banner + stdout;
    },
  };
  return { session, stateDir };
}
