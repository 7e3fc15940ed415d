import { getDockerNetworkName } from "../../topology/docker.ts";
import { buildRedisCliTlsArgs, getEngineBinaryName } from "../../render/start-facts.ts";
import { CONTAINER_TLS_DIR, CONTAINER_TLS_FILES } from "../../topology/container-view.ts";
import { usesBridgeNetwork, type Topology } from "../../topology/model.ts";
import type { BinaryInvocation, BinaryRunOptions, RedisBinaryName } from "../runtime.ts";
import { requireBinary } from "../state/binaries.ts";
import type { DockerEngine } from "./engine.ts";

/**
 * One of Redis' programs in a container of its own, in the nodes' network if it asks them: of the servers' version, and whether or not
 * this machine has Redis. Through `docker` itself, which hands on the terminal and signals.
 */
export async function buildContainerInvocation(
  engine: DockerEngine,
  topology: Topology,
  name: RedisBinaryName,
  /** `tls` is the directory with Vedette's own certificate, null for plain text. */
  { terminal = false, dir, expendable = false, tls }: BinaryRunOptions & { tls: string | null },
): Promise<BinaryInvocation> {
  const docker = requireBinary("docker", process.env);
  // Only these talk to nodes. The network of a stopped cluster may be gone (`docker compose down`, `docker network prune`).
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
  if (tls !== null) args.push("--volume", `${tls}:${CONTAINER_TLS_DIR}:ro,z`);
  args.push("--entrypoint", getEngineBinaryName(topology.docker.engine, name), topology.docker.images.redis);
  return {
    path: docker,
    args,
    tlsArgs: tls === null ? [] : buildRedisCliTlsArgs(CONTAINER_TLS_FILES),
    getAddress: ({ host, port }) => ({ host, port }),
  };
}

/** Our user and group, for files that the program writes for us. A rootless engine has us as root inside. */
async function getContainerUser(engine: DockerEngine): Promise<string> {
  const info = (await engine.json("GET", "/info", { action: "asking Docker how it runs" })) as {
    SecurityOptions?: string[];
  };
  const rootless = info.SecurityOptions?.some((option) => option.includes("name=rootless")) ?? false;
  return rootless ? "0:0" : `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
}
