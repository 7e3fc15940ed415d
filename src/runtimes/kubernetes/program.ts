import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { pack } from "tar-stream";
import { PROGRAM_PARTS, type Program } from "../../render/kubernetes/manifest.ts";
import { packageFile } from "../state/package-root.ts";

/** Pods need neither the library nor source maps. */
const LEFT_OUT = /^(?:index\.js|library-.*|types)$|\.map$/;

/**
 * This Vedette, as it goes to the pods: the same files always give the same archive.
 *
 * @param isThere an image has it: then there are no parts
 */
export async function packProgram(isThere: boolean): Promise<Program> {
  const root = dirname(packageFile("package.json"));
  const files = ["dist", "assets"].flatMap((dir) =>
    readdirSync(join(root, dir))
      .filter((name) => !LEFT_OUT.test(name))
      .sort()
      .map((name) => join(dir, name)),
  );
  const archive = pack();
  const packed = buffer(archive);
  for (const name of ["package.json", "docs/findings.md", ...files])
    // the console shows them
    archive.entry({ name, mode: 0o644, mtime: new Date(0) }, readFileSync(join(root, name)));
  archive.finalize();
  const bytes = gzipSync(await packed, { level: 9 });
  const each = Math.ceil(bytes.length / PROGRAM_PARTS);
  const parts = Array.from({ length: isThere ? 0 : PROGRAM_PARTS }, (_, part) =>
    bytes.subarray(part * each, (part + 1) * each).toString("base64"),
  );
  return {
    parts,
    id: createHash("sha256").update(bytes).digest("hex").slice(0, 16),
    scripts: ["node-start.sh", "pod.sh"].map((name) => readFileSync(join(root, "assets", name), "utf8")),
  };
}
