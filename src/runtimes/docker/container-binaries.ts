import { readFileSync } from "node:fs";
import { VedetteError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import {
  CONTAINER_TLS_DIR,
  CONTAINER_TLS_FILES,
  toInContainerTopology,
} from "../../config/container-view.ts";
import { getDockerNetworkName } from "../../config/settings/docker-settings.ts";
import { usesBridgeNetwork, type Topology } from "../../config/topology.ts";
import { getEngineBinaryName } from "../../config/settings/server-engine.ts";
import { buildRedisCliTlsArgs } from "../../render/node-start-env.ts";
import { requireBinary } from "../control-plane/processes/binaries.ts";
import { resolvePackageFile } from "../control-plane/package-files.ts";
import type { BinaryInvocation, BinaryRunOptions, RedisBinaryName } from "../runtime.ts";
import { configValidationCache, type ConfigValidationSandbox } from "../interface/validation-sandbox.ts";
import type { DockerEngine } from "./docker-engine.ts";
import { getImageId } from "./docker-images.ts";
import { runScriptInTempContainer } from "./docker-volumes.ts";

/**
 * Returns the command that runs a Redis binary in its own container, attached to the nodes' network if the
 * binary connects to them. The binary thus matches the servers' version and needs no local Redis
 * installation. The command uses the `docker` CLI, which forwards the terminal and signals.
 */
export async function buildContainerBinaryInvocation(
  engine: DockerEngine,
  topology: Topology,
  name: RedisBinaryName,
  /** `tls` is the directory with Vedette's client certificate, or null without TLS. */
  { terminal = false, dir, expendable = false, tls }: BinaryRunOptions & { tls: string | null },
): Promise<BinaryInvocation> {
  const docker = requireBinary("docker", process.env);
  // Only these binaries connect to nodes. The others must work without the network, which a stopped cluster
  // may have lost (`docker compose down`, `docker network prune`).
  const needsNetwork = name === "redis-cli" || name === "redis-benchmark";
  const network = !needsNetwork
    ? "none"
    : usesBridgeNetwork(topology)
      ? getDockerNetworkName(topology.name)
      : "host";
  const tty = terminal ? ["--tty"] : [];
  const mountArgs =
    dir === undefined ? [] : ["--volume", `${dir}:${dir}`, "--user", await getContainerUser(engine)];
  const args = ["run", "--rm", "--init", "--interactive", ...tty, "--read-only", "--log-driver", "none"];
  args.push("--network", network, "--env", "REDISCLI_AUTH", ...mountArgs);
  if (expendable) args.push("--oom-score-adj", "1000");
  if (needsNetwork && tls !== null) args.push("--volume", `${tls}:${CONTAINER_TLS_DIR}:ro,z`);
  args.push("--entrypoint", getEngineBinaryName(topology.engine, name), topology.images.redis);
  return {
    path: docker,
    args,
    startsContainer: true,
    tlsArgs: tls === null ? [] : buildRedisCliTlsArgs(CONTAINER_TLS_FILES),
    getAddress: ({ host, port }) => ({ host, port }),
  };
}

/**
 * Returns the `uid:gid` under which the container must run for its files to belong to the current user. With
 * a rootless engine, that is root.
 */
async function getContainerUser(engine: DockerEngine): Promise<string> {
  const info = (await engine.json("GET", "/info", { action: "checking whether Docker is rootless" })) as {
    SecurityOptions?: string[];
  };
  const rootless = info.SecurityOptions?.some((option) => option.includes("name=rootless")) ?? false;
  return rootless ? "0:0" : `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
}

/** The working directory in the temporary container. Every image has `/tmp`. */
const SANDBOX_DIR = "/tmp/vedette-config-test";

/**
 * Returns a validation sandbox that runs the nodes' image in a container without a network. Throws if the
 * image is not available locally.
 */
export async function createDockerValidationSandbox(
  engine: DockerEngine,
  topology: Topology,
): Promise<ConfigValidationSandbox> {
  const { images } = topology;
  const { engine: kind } = topology;
  const serverBuildId = await getImageId(engine, images.redis);
  if (serverBuildId === null) {
    throw new VedetteError(`inspecting image ${images.redis}: the image is not available locally`, {
      next: advise`run ${shell`docker pull ${images.redis}`}`,
    });
  }
  return {
    view: toInContainerTopology(topology),
    serverBuildId,
    ...configValidationCache,
    async run(files) {
      const script = readFileSync(resolvePackageFile("assets/config-test.sh"), "utf8");
      const args = [
        getEngineBinaryName(kind, "redis-server"),
        getEngineBinaryName(kind, "redis-cli"),
        SANDBOX_DIR,
      ];
      const action = `testing the configuration in image ${images.redis}`;
      return runScriptInTempContainer(
        { engine, image: images.redis },
        action,
        { dir: SANDBOX_DIR, files: new Map(files) },
        { script, args },
      );
    },
  };
}
