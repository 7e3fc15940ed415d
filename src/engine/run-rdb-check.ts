import { basename, dirname } from "node:path";
import type { Context } from "./context.ts";
import { requireSuccessfulExit, runBinary } from "./run-binary.ts";

/**
 * Runs `redis-check-rdb` on a local file and returns its output. It runs as the server user if there is one, because
 * the file is untrusted.
 * @throws {BinaryFailedError} if it has run and failed
 */
export async function runRdbCheck(
  { runtime: { binaries } }: Pick<Context, "runtime">,
  activity: string,
  rdb: string,
  signal?: AbortSignal,
): Promise<string> {
  const [dir, name] = [dirname(rdb), basename(rdb)];
  const binary = await binaries.resolve("redis-check-rdb", { dir });
  if (binaries.openWorkspace === undefined) return runBinary(activity, binary, [rdb], { signal });
  const workspace = await binaries.openWorkspace({ holdsData: true, signal });
  try {
    await workspace.upload(dir, name);
    const result = await workspace.run([binary.path, ...binary.args, `./${name}`]);
    return requireSuccessfulExit(activity, binary.path, result);
  } finally {
    await workspace.close();
  }
}
