import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { pack } from "tar-stream";
import { BUNDLE_CONFIG_MAP_COUNT, type VedetteBundle } from "../../render/kubernetes/kubernetes-objects.ts";
import { readStandaloneScript, resolvePackageFile } from "../host/package-files.ts";

/** Pods need neither the library entry points nor source maps. */
const EXCLUDED_FILE_PATTERN = /^(?:index\.c?js|library-.*|types)$|\.map$/;

/**
 * Packs this Vedette installation into a bundle for the pods. The same files always produce the same archive.
 *
 * @param isInImage true if an image already contains Vedette, in which case the bundle has no parts
 */
export async function packVedetteBundle(isInImage: boolean): Promise<VedetteBundle> {
  const root = dirname(resolvePackageFile("package.json"));
  const files = ["dist", "assets", "assets/lib"].flatMap((dir) =>
    readdirSync(join(root, dir), { withFileTypes: true })
      .flatMap((entry) => (entry.isDirectory() ? [] : [entry.name]))
      .filter((name) => !EXCLUDED_FILE_PATTERN.test(name))
      .sort()
      .map((name) => join(dir, name)),
  );
  const archive = pack();
  const packed = buffer(archive);
  for (const name of ["package.json", ...files])
    archive.entry({ name, mode: 0o644, mtime: new Date(0) }, readFileSync(join(root, name)));
  archive.finalize();
  const bytes = gzipSync(await packed, { level: 9 });
  const partBytes = Math.ceil(bytes.length / BUNDLE_CONFIG_MAP_COUNT);
  const parts = Array.from({ length: isInImage ? 0 : BUNDLE_CONFIG_MAP_COUNT }, (_, part) =>
    bytes.subarray(part * partBytes, (part + 1) * partBytes).toString("base64"),
  );
  return {
    parts,
    id: createHash("sha256").update(bytes).digest("hex").slice(0, 16),
    scripts: ["node-start.sh", "pod.sh"].map((name) => readStandaloneScript(name)),
  };
}
