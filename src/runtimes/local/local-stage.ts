import { once } from "node:events";
import { mkdirSync, mkdtempSync, realpathSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { VedetteError } from "../../errors.ts";
import type { Topology } from "../../topology/model.ts";
import { memory, type Stage, type StageFiles } from "../stage.ts";
import type { Binaries } from "../state/binaries.ts";
import { spawnDetached } from "../state/detached-process.ts";
import { serverEnvironment } from "../state/environment.ts";
import { explained, removeTree } from "../state/files.ts";
import { packageFile } from "../state/package-root.ts";

/** A directory of its own on this machine. */
export function localStage(topology: Topology, { server, cli }: Binaries): Stage {
  const file = realpathSync(server);
  const { size, mtimeMs } = statSync(file);
  return {
    view: topology,
    server: `${file} ${size} ${mtimeMs}`,
    ...memory,
    async play(files) {
      const dir = explained("making a directory to try configurations in", () =>
        mkdtempSync(join(tmpdir(), "vedette-try-")),
      );
      try {
        write(dir, files);
        const args = [packageFile("assets/rehearse.sh"), server, cli, dir];
        return await printedBy(args);
      } catch (cause) {
        throw new VedetteError(`trying the configuration in ${dir}`, { cause });
      } finally {
        await removeTree(dir);
      }
    },
  };
}

/** The process that ends us may end all processes of our group; the script goes on for a moment, and deletes its directory. */
async function printedBy(args: readonly string[]): Promise<string> {
  const child = spawnDetached("sh", args, { env: serverEnvironment(), stdio: ["ignore", "pipe", "pipe"] });
  const { stdout, stderr } = child;
  if (stdout === null || stderr === null) throw new Error("a child without its output");
  const [printed, complaints, [code]] = await Promise.all([text(stdout), text(stderr), once(child, "close")]);
  if (code === 0) return printed;
  throw new VedetteError(`assets/rehearse.sh ended with exit code ${String(code)}: ${complaints.trim()}`);
}

function write(dir: string, files: StageFiles): void {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, path), content, { mode: 0o600 });
  }
}
