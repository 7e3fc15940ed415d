import { networkName } from "../../topology/docker.ts";
import { tlsArguments, programName } from "../../render/start-facts.ts";
import { INSIDE_TLS, TLS_INSIDE } from "../../topology/container-view.ts";
import { isBridged, type Topology } from "../../topology/model.ts";
import type { Program, ProgramUse, RedisProgram } from "../runtime.ts";
import { findBinary } from "../state/binaries.ts";
import type { Engine } from "./engine.ts";

/**
 * One of Redis' programs in a container of its own, in the nodes' network if it asks them: of the servers' version, and whether or not
 * this machine has Redis. Through `docker` itself, which hands on the terminal and signals.
 */
export async function programInContainer(
  engine: Engine,
  topology: Topology,
  name: RedisProgram,
  /** `tls` is the directory with Vedette's own certificate, null for plain text. */
  { terminal = false, dir, expendable = false, tls }: ProgramUse & { tls: string | null },
): Promise<Program> {
  const docker = findBinary("docker", process.env);
  // Only these talk to nodes. The network of a stopped cluster may be gone (`docker compose down`, `docker network prune`).
  const talks = name === "redis-cli" || name === "redis-benchmark";
  const network = !talks ? "none" : isBridged(topology) ? networkName(topology.name) : "host";
  const tty = terminal ? ["--tty"] : [];
  const files = dir === undefined ? [] : ["--volume", `${dir}:${dir}`, "--user", await ownUser(engine)];
  const args = ["run", "--rm", "--init", "--interactive", ...tty, "--read-only", "--log-driver", "none"];
  args.push("--network", network, "--env", "REDISCLI_AUTH", ...files);
  if (expendable) args.push("--oom-score-adj", "1000");
  if (tls !== null) args.push("--volume", `${tls}:${INSIDE_TLS}:ro,z`);
  args.push("--entrypoint", programName(topology.docker.engine, name), topology.docker.images.redis);
  return {
    path: docker,
    args,
    tls: tls === null ? [] : tlsArguments(TLS_INSIDE),
    address: ({ host, port }) => ({ host, port }),
  };
}

/** Our user and group, for files that the program writes for us. A rootless engine has us as root inside. */
async function ownUser(engine: Engine): Promise<string> {
  const info = (await engine.json("GET", "/info", { doing: "asking Docker how it runs" })) as {
    SecurityOptions?: string[];
  };
  const rootless = info.SecurityOptions?.some((option) => option.includes("name=rootless")) ?? false;
  return rootless ? "0:0" : `${process.getuid?.() ?? 0}:${process.getgid?.() ?? 0}`;
}
