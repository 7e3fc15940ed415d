import { join } from "node:path";
import writeFileAtomic from "write-file-atomic";
import { VedetteError } from "../errors.ts";
import { withKey } from "../topology/edit-file.ts";
import { displayName, parseTopology } from "../topology/load.ts";
import type { Topology } from "../topology/model.ts";
import { textOf } from "./write-files.ts";

/** As in a tag: `8`, `8.0.1`, `8.0-alpine`. */
export const VERSION = /^\d+(?:\.\d+){0,2}(?:-[\w.-]+)?$/;

/** A version means that tag of the image that the topology has. */
export function imageOf({ docker }: Topology, to: string): string {
  return VERSION.test(to) ? `${docker.images.redis.replace(/:[^/:]+$/, "")}:${to}` : to;
}

/** The topology with other programs, or another image. Its file says so only after `write`. */
export function withServer(
  topology: Topology,
  value: string | null,
): { topology: Topology; write: () => void } {
  const { file: given, baseDir, runtime } = topology;
  const file = given ?? join(baseDir, "vedette.yaml");
  const key = runtime !== "local" ? (["docker", "images", "redis"] as const) : (["programs"] as const);
  const text = withKey(textOf(file) ?? "", key, value);
  const write = () => {
    try {
      writeFileAtomic.sync(file, text); // which keeps its mode and its owner
    } catch (cause) {
      throw new VedetteError(`writing ${file}`, { cause });
    }
  };
  return { topology: parseTopology(text, file, displayName(file, process.cwd()), runtime).topology, write };
}
