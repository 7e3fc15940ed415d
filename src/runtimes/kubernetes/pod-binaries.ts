import { existsSync } from "node:fs";
import { posix } from "node:path";
import type { Topology } from "../../config/topology.ts";
import { POD_MODULES_DIR } from "../../render/kubernetes/pod-paths.ts";
import type { ControlHostState } from "../control-plane/control-plane.ts";
import { createLocalBinaryProvider } from "../local/local-binaries.ts";
import type { RedisBinaryProvider } from "../runtime.ts";
import type { SandboxFiles } from "../interface/validation-sandbox.ts";

/**
 * Creates the access to the server's binaries and modules in the supervisor's pod. An init container copies
 * them there from the nodes' image (assets/copy-server.sh).
 */
export function createPodBinaryProvider(
  host: ControlHostState,
  getSource: RedisBinaryProvider["getSource"],
): RedisBinaryProvider {
  const local = createLocalBinaryProvider(host, getSource);
  return {
    ...local,
    resolve: async (name, options) => ({ ...(await local.resolve(name, options)), getModulePath }),
    async getValidationSandbox() {
      const sandbox = await local.getValidationSandbox();
      return { ...sandbox, run: (files) => sandbox.run(replaceModulePaths(files, getModulePath)) };
    },
  };
}

/** Returns the path of a module's copy. A module on a volume is not copied, and keeps its path. */
function getModulePath(nodePath: string): string {
  const copy = posix.join(POD_MODULES_DIR, nodePath);
  return existsSync(copy) ? copy : nodePath;
}

/** Returns the configuration files of a dry run with the path in each `loadmodule` line replaced. */
export function replaceModulePaths(files: SandboxFiles, replace: (path: string) => string): SandboxFiles {
  const modulePath = /(?<=^loadmodule )\/\S+|(?<=^loadmodule ")\/[^"]+/gm;
  return new Map([...files].map(([name, text]) => [name, text.replace(modulePath, (path) => replace(path))]));
}

/** Formats the modules that any data node loads from an absolute path, for assets/copy-server.sh. */
export function formatModuleList({ redis }: Topology): string {
  const paths = redis.nodes
    .flatMap(({ directives }) => directives)
    .flatMap(({ name, args: [path = ""] }) =>
      name === "loadmodule" && posix.isAbsolute(path) ? [path] : [],
    );
  return [...new Set(paths)].map((path) => `${posix.normalize(path)}\n`).join("");
}
