import { resolve } from "node:path";
import { expect } from "vitest";
import { repoRoot } from "./repo-files.ts";

/**
 * Asserts that a committed file has the generated `content`. `make generate` writes the file instead: it runs every test
 * file that calls this function with Vitest's `--update`.
 *
 * @param path absolute, or relative to the root of the repository
 */
export async function expectGeneratedFile(path: string, content: string): Promise<void> {
  await expect(content, `${path} is out of date; run \`make generate\``).toMatchFileSnapshot(
    resolve(repoRoot, path),
  );
}
