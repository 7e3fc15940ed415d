import { execFile, spawnSync } from "node:child_process";
import { getErrorCode, VedetteError } from "../../base/errors.ts";
import { getHelperProcessEnv } from "../host/child-environment.ts";

/** The command that invokes Docker Compose on this host. */
interface ComposeCli {
  program: string;
  args: string[];
}

/** Compose 2 can be a `docker` plugin. `docker-compose` 1.29 and 2 are standalone binaries. */
const COMPOSE_CANDIDATES: ComposeCli[] = [
  { program: "docker", args: ["compose"] },
  { program: "docker-compose", args: [] },
];

let cachedCli: ComposeCli | null = null;

function findComposeCli(env: NodeJS.ProcessEnv): ComposeCli {
  const isAvailable = ({ program, args }: ComposeCli) =>
    spawnSync(program, [...args, "version"], { env, stdio: "ignore" }).status === 0;
  cachedCli ??= COMPOSE_CANDIDATES.find(isAvailable) ?? null;
  if (cachedCli !== null) return cachedCli;
  throw new VedetteError("looking for Docker Compose: neither `docker compose` nor `docker-compose` works", {
    next: "install Docker Compose: run `sudo apt-get install docker-compose` on Debian or Ubuntu, or install docker-compose-plugin from the Docker repository",
  });
}

interface ProjectLocation {
  name: string;
  dir: string;
  /** The Compose files, relative to the directory. */
  files: readonly string[];
}

/**
 * Creates the containers of these Compose services, with their network and volumes, without starting them.
 */
export async function createComposeServices(
  socket: string,
  { name, dir, files }: ProjectLocation,
  services: readonly string[],
): Promise<void> {
  const action = `creating the containers of ${services.join(", ")}`;
  const env = { ...getHelperProcessEnv(), DOCKER_HOST: `unix://${socket}`, COMPOSE_PROJECT_NAME: name };
  const cli = findComposeCli(env);
  const projectArgs = ["--project-directory", dir, ...files.flatMap((file) => ["-f", `${dir}/${file}`])];
  const args = [...cli.args, "-p", name, ...projectArgs, "up", "--no-start", "--no-deps", ...services];
  await new Promise<void>((resolve, reject) => {
    execFile(cli.program, args, { cwd: dir, env, maxBuffer: 10_000_000 }, (error, _stdout, stderr) => {
      if (error === null) return resolve();
      reject(createComposeError(action, getErrorCode(error) === "ENOENT" ? error.message : stderr));
    });
  });
}

/** Patterns of known Compose errors, each with its remediation. */
const KNOWN_FAILURES: [RegExp, string][] = [
  [
    /overlaps with other one|invalid pool request|conflicts with/i,
    "set docker.subnet to an unused subnet such as 172.31.77.0/24; the current one overlaps with another Docker network (see `docker network ls`) or a VPN on this host",
  ],
  [
    /port is already allocated|address already in use/i,
    "stop the process that uses the port, or change the node's port in vedette.yaml",
  ],
  [
    /is already in use by container|Conflict\. The container name/i,
    "remove that container, or change the cluster's `name` in vedette.yaml",
  ],
  [/no space left on device/i, "free up space in Docker's data directory (see `docker system df`)"],
];

function createComposeError(action: string, output: string): VedetteError {
  const lines = output
    .split("\n")
    .filter((line) => line.trim() !== "" && !/^(Creating|Recreating|Pulling|Found) /.test(line.trim()));
  const text = lines.slice(-3).join("; ") || "Compose failed with no error message";
  const next = KNOWN_FAILURES.find(([pattern]) => pattern.test(output))?.[1];
  return new VedetteError(`${action}: ${text.trim()}`, next === undefined ? {} : { next });
}
