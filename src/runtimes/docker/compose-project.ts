import { execFile, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { chmodSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parse } from "yaml";
import { getErrorCode, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, setting, shell, type Advice } from "../../base/remedy.ts";
import { toPlainObject } from "../../base/file-reads.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { getTlsFiles, type TlsSettings } from "../../config/settings/security-settings.ts";
import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { renderComposeOverride } from "../../render/compose/compose-file.ts";
import { ALERTMANAGER_SECRETS, EXPORTER_SECRET } from "../../render/compose/compose-monitoring.ts";
import { NODE_USERS_FILE } from "../../render/compose/compose-node-service.ts";
import { renderDockerFiles } from "../../render/compose/docker-config-files.ts";
import { renderAlertmanagerWebConfig } from "../../render/monitoring/alertmanager-config.ts";
import { renderPeerEnvFile } from "../../render/node-start-env.ts";
import { PROXY_AUTH_FILE, renderProxyAuth } from "../../render/proxy/proxy-files.ts";
import { formatConfLine } from "../../render/redis/conf-syntax.ts";
import {
  createPrivateDir,
  readJson,
  readText,
  replaceFile,
  replaceJson,
  replaceWorldReadableFile,
  replaceFileIfChanged,
} from "../../state/state-files.ts";
import { readStateDirMarker } from "../../state/state-marker.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { renderSecretLines } from "../shared/node-config/auth-config.ts";
import type { Secrets } from "../interface/credentials.ts";
import { getHostAddressForContainers } from "../shared/os/host-addresses.ts";
import {
  createHttpProxyResolver,
  getAlertmanagerPassword,
  getGrafanaPassword,
} from "../control-plane/secrets/aux-service-secrets.ts";
import { getHelperProcessEnv } from "../shared/os/child-environment.ts";
import { findClusterByPath } from "../control-plane/other-clusters.ts";
import { readManualPages, readStandaloneScript } from "../control-plane/package-files.ts";
import { withProxyTopologyOverrides } from "../control-plane/aux-services/proxy-overrides.ts";
import type { DockerContainer } from "./container-status.ts";

const COMPOSE_FILE = "docker-compose.yml";
const COMPOSE_OVERRIDE_FILE = "docker-compose.vedette.yml";
const GRAFANA_PASSWORD_FILE = "grafana-password";

/**
 * Mounted files are world-readable because containers run as their own users. The enclosing state directory
 * is accessible only to its owner.
 */
const READABLE_DIR_MODE = 0o755;
const READABLE_FILE_MODE = 0o644;
/**
 * World-writable, because the container's user writes its wait reason here and the directory's owner deletes
 * it.
 */
const SHARED_DIR_MODE = 0o777;

type SharedFile =
  | "wait"
  | "wait.starting"
  | "hold"
  | "force"
  | "clean-stop"
  | "clean-stop.saved"
  | "peers.env";

/** The Compose project directory from which `vedette up` creates the containers. */
export class ComposeProject {
  readonly dir: string;

  constructor(
    private readonly topology: Topology,
    private readonly paths: StatePaths,
    private readonly secrets: Secrets,
    private readonly socket: string,
  ) {
    this.dir = join(paths.root, "docker");
  }

  /**
   * Returns the path of a file that a running node shares with the host, such as its wait reason, restart
   * hold or a start instruction.
   */
  getSharedPath(node: NodeId, name: SharedFile): string {
    return join(this.dir, "run", node, name);
  }

  /**
   * Returns true if `vedette up` created the container from this state directory, even if the directory has
   * moved since. Returns false if this directory is only a copy of that one.
   */
  isCreatedHere({ owner, projectDir }: DockerContainer): boolean {
    if (projectDir === this.dir) return owner === null || owner === this.readOwnerId();
    if (owner === null || projectDir === null) return false;
    return owner === this.readOwnerId() && findClusterByPath(projectDir)?.marker.id !== owner;
  }

  /**
   * Returns true if the container was created from this state directory, or by `docker compose up` next to
   * `vedette.yaml`.
   */
  isManaged(container: DockerContainer): boolean {
    const isFromPlainCompose = container.owner === null && container.projectDir === this.topology.baseDir;
    return isFromPlainCompose || this.isCreatedHere(container);
  }

  private readOwnerId(): string | null {
    return readStateDirMarker(this.paths)?.id ?? null;
  }

  /** Updates the project's files to match the topology. Running containers are not affected. */
  async write(): Promise<void> {
    const { topology, dir } = this;
    this.writeSecrets();
    createDirWithMode(join(dir, "run"), READABLE_DIR_MODE);
    const addressList = renderPeerEnvFile(topology);
    for (const { id } of listAllNodes(topology)) {
      createDirWithMode(join(dir, "run", id), SHARED_DIR_MODE);
      if (readText(this.getSharedPath(id, "peers.env")) !== addressList)
        replaceWorldReadableFile(this.getSharedPath(id, "peers.env"), addressList);
    }
    const files = await renderDockerFiles(withProxyTopologyOverrides(topology), {
      script: readStandaloneScript("node-start.sh"),
      manualPages: readManualPages(),
      passwordFile: this.secrets.passwords === null ? null : "./secret",
      dir: ".",
      supervisorHost: getHostAddressForContainers(topology.docker.subnet),
      resolveHttpProxy: createHttpProxyResolver(true),
    });
    const override = renderComposeOverride(
      topology,
      dir,
      this.readOwnerId() ?? "",
      join(dir, GRAFANA_PASSWORD_FILE),
    );
    for (const { path, content } of [...files, { path: COMPOSE_OVERRIDE_FILE, content: override }]) {
      const file = join(dir, path);
      this.createReadableDirs(dirname(path));
      replaceFileIfChanged(file, content);
      chmodSync(file, READABLE_FILE_MODE);
    }
  }

  /**
   * Returns the `nodes` whose container is missing, or must be recreated because the topology has changed.
   */
  findOutdated(nodes: readonly NodeId[], existing: ReadonlySet<NodeId>): NodeId[] {
    const createdHashes = this.readCreatedHashes();
    const hashes = this.computeServiceHashes();
    return nodes.filter((node) => !existing.has(node) || createdHashes[node] !== hashes[node]);
  }

  /** Creates the containers of the stopped `nodes`, and the resources that they need, through Compose. */
  async create(nodes: readonly NodeId[]): Promise<void> {
    const project = {
      name: getComposeProjectName(this.topology.name),
      dir: this.dir,
      files: [COMPOSE_FILE, COMPOSE_OVERRIDE_FILE],
    };
    await createComposeServices(this.socket, project, nodes);
    const hashes = this.computeServiceHashes();
    replaceJson(this.getCreatedHashesPath(), {
      ...this.readCreatedHashes(),
      ...Object.fromEntries(nodes.map((node) => [node, hashes[node]])),
    });
  }

  /** Writes the passwords and certificates that the containers mount. */
  writeSecrets(): void {
    const { topology } = this;
    const { passwords } = this.secrets;
    createDirWithMode(this.dir, READABLE_DIR_MODE);
    const tls = topology.security.tls;
    if (tls !== null) this.writeCertificates(tls);
    if (topology.monitoring?.alertmanager != null) {
      const password = getAlertmanagerPassword(topology.stateDir);
      this.writeMountedSecret(ALERTMANAGER_SECRETS.password.sourceFile, password);
      this.writeMountedSecret(ALERTMANAGER_SECRETS.web.sourceFile, renderAlertmanagerWebConfig(password));
    }
    if (topology.proxy !== null) {
      this.createReadableDirs(join("tls", PROXY_ID));
      this.writeMountedSecret(join("tls", PROXY_ID, PROXY_AUTH_FILE), renderProxyAuth(topology, passwords));
    }
    if (passwords === null) return;
    this.writeMountedSecret("secret", passwords.operator);
    if (topology.security.auth !== "acl") return;
    this.writeMountedSecret(EXPORTER_SECRET.sourceFile, passwords.exporter);
    for (const node of listAllNodes(topology)) {
      this.createReadableDirs(join("tls", node.id));
      const lines = renderSecretLines(topology, node, this.secrets).map(formatConfLine);
      this.writeMountedSecret(join("tls", node.id, NODE_USERS_FILE), `${lines.join("\n")}\n`);
    }
  }

  /**
   * Returns the absolute path of the certificate directory of a node or of `client`. Returns null without
   * TLS.
   */
  getCertificateDir(owner: NodeId): string | null {
    return this.topology.security.tls === null ? null : join(this.dir, "tls", owner);
  }

  /**
   * Copies the certificates to one directory per container, so that no container can read another's private
   * key.
   */
  private writeCertificates(tls: TlsSettings): void {
    createDirWithMode(join(this.dir, "tls"), READABLE_DIR_MODE);
    const proxy = this.topology.proxy === null ? [] : [PROXY_ID];
    for (const owner of [...listAllNodes(this.topology).map(({ id }) => id), ...proxy, "client"]) {
      createDirWithMode(join(this.dir, "tls", owner), READABLE_DIR_MODE);
      const { ca, cert, key } = getTlsFiles(tls, owner);
      const copies = { "ca.crt": ca, "tls.crt": cert, "tls.key": key };
      for (const [name, file] of Object.entries(copies)) {
        const text = readText(file);
        if (text !== null) this.writeMountedSecret(join("tls", owner, name), text);
      }
    }
  }

  /**
   * Writes the password file that the Grafana container reads. This is separate from `write`, which runs at
   * every node start, so that a missing Grafana file cannot prevent Redis from starting.
   */
  writeGrafanaPassword(): void {
    const grafana = this.topology.monitoring?.grafana ?? null;
    if (grafana !== null)
      this.writeMountedSecret(GRAFANA_PASSWORD_FILE, getGrafanaPassword(grafana, this.topology.stateDir));
  }

  /**
   * Writes a secret in place. Replacing a file that a container has mounted would leave the container with an
   * empty one.
   */
  private writeMountedSecret(name: string, secret: string): void {
    const file = join(this.dir, name);
    const old = readText(file);
    if (old === secret) return;
    if (old === null) replaceFile(file, secret);
    else {
      chmodSync(file, 0o600);
      writeFileSync(file, secret);
    }
    chmodSync(file, 0o444);
  }

  /** Creates a subdirectory of the project and its parents, all world-readable. */
  private createReadableDirs(subdir: string): void {
    const segments = subdir.split("/").filter((each) => each !== ".");
    segments.forEach((_, i) =>
      createDirWithMode(join(this.dir, ...segments.slice(0, i + 1)), READABLE_DIR_MODE),
    );
  }

  /**
   * Returns a hash of each service's definition. It includes the project directory, because the mounts are
   * below it and it may move.
   */
  private computeServiceHashes(): Record<NodeId, string> {
    const [base, override] = [COMPOSE_FILE, COMPOSE_OVERRIDE_FILE].map((file) =>
      readComposeServices(join(this.dir, file)),
    );
    return Object.fromEntries(
      Object.entries(base ?? {}).map(([node, service]) => [
        node,
        hash("sha256", JSON.stringify([service, override?.[node] ?? null, this.dir])).slice(0, 16),
      ]),
    );
  }

  private readCreatedHashes(): Record<NodeId, unknown> {
    return toPlainObject(readJson(this.getCreatedHashesPath()));
  }

  private getCreatedHashesPath(): string {
    return join(this.dir, "container-hashes.json");
  }
}

/**
 * Returns a cluster's Compose project name, which may contain only lowercase letters, digits, dashes and
 * underscores. A name that must be altered gets a hash of the original. It must be unique because Compose
 * deletes a project's containers that its file does not list.
 */
export function getComposeProjectName(cluster: string): string {
  const normalized = cluster.toLowerCase().replaceAll(/[^a-z0-9_-]/g, "-");
  if (normalized === cluster && /^[a-z0-9]/.test(normalized)) return normalized;
  return `c${normalized}-${hash("sha256", cluster).slice(0, 8)}`;
}

function readComposeServices(file: string): Record<string, unknown> {
  const value: unknown = parse(readText(file) ?? "", { version: "1.1", merge: true });
  return toPlainObject(toPlainObject(value)["services"]);
}

function createDirWithMode(dir: string, mode: number): void {
  createPrivateDir(dir);
  chmodSync(dir, mode);
}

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
    next: advise`install Docker Compose: run ${shell`sudo apt-get install docker-compose`} on Debian or Ubuntu, or install docker-compose-plugin from the Docker repository`,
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
async function createComposeServices(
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
const KNOWN_FAILURES: [RegExp, Advice][] = [
  [
    /overlaps with other one|invalid pool request|conflicts with/i,
    advise`set ${setting("docker.subnet")} to an unused subnet such as 172.31.77.0/24; the current one overlaps with another Docker network (see ${shell`docker network ls`}) or a VPN on this host`,
  ],
  [
    /port is already allocated|address already in use/i,
    advise`stop the process that uses the port, or change the node's port in ${CONFIG_FILE}`,
  ],
  [
    /is already in use by container|Conflict\. The container name/i,
    advise`remove that container, or change the cluster's ${setting("name")} in ${CONFIG_FILE}`,
  ],
  [
    /no space left on device/i,
    advise`free up space in Docker's data directory (see ${shell`docker system df`})`,
  ],
];

function createComposeError(action: string, output: string): VedetteError {
  const lines = output
    .split("\n")
    .filter((line) => line.trim() !== "" && !/^(Creating|Recreating|Pulling|Found) /.test(line.trim()));
  const text = lines.slice(-3).join("; ") || "Compose failed with no error message";
  const next = KNOWN_FAILURES.find(([pattern]) => pattern.test(output))?.[1];
  return new VedetteError(`${action}: ${text.trim()}`, next === undefined ? {} : { next });
}
