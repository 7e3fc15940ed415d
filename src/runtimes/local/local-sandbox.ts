import { once } from "node:events";
import { mkdirSync, mkdtempSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../base/errors.ts";
import type { Topology } from "../../config/topology.ts";
import {
  configValidationCache,
  type ConfigValidationSandbox,
  type SandboxFiles,
} from "../validation-sandbox.ts";
import type { RedisBinaries } from "../host/binaries.ts";
import { spawnDetached } from "../host/detached-process.ts";
import { getServerEnv } from "../host/child-environment.ts";
import { withFileErrorAdvice, removeTree } from "../../state/state-files.ts";
import { resolvePackageFile } from "../host/package-files.ts";

/** Returns a validation sandbox that runs the local binaries in a temporary directory. */
export function createLocalValidationSandbox(
  topology: Topology,
  { server, cli }: RedisBinaries,
): ConfigValidationSandbox {
  const file = realpathSync(server);
  const { size, mtimeMs } = statSync(file);
  return {
    view: topology,
    serverBuildId: `${file} ${size} ${mtimeMs}`,
    ...configValidationCache,
    async run(files) {
      const dir = withFileErrorAdvice("creating a temporary directory for the config dry run", () =>
        mkdtempSync(join(tmpdir(), "vedette-config-test-")),
      );
      try {
        writeSandboxFiles(dir, files);
        const args = [resolvePackageFile("assets/config-test.sh"), server, cli, dir];
        return await runDetachedScript(args);
      } catch (cause) {
        throw new VedetteError(`testing the configuration in ${dir}`, { cause });
      } finally {
        await removeTree(dir);
      }
    },
  };
}

/**
 * Runs a shell script and returns its output. The script is detached, so it can finish and delete its
 * directory even if this process group is killed.
 */
async function runDetachedScript(args: readonly string[]): Promise<string> {
  const child = spawnDetached("sh", args, { env: getServerEnv(), stdio: ["ignore", "pipe", "pipe"] });
  const { stdout, stderr } = child;
  if (stdout === null || stderr === null) throw new Error("the child process has no stdout or stderr pipe");
  const [output, errorOutput, [code]] = await Promise.all([text(stdout), text(stderr), once(child, "close")]);
  if (code === 0) return output;
  throw new VedetteError(`assets/config-test.sh exited with code ${String(code)}: ${errorOutput.trim()}`);
}

function writeSandboxFiles(dir: string, files: SandboxFiles): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, path), content, { mode: 0o600 });
  }
}
