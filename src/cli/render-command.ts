import { basename, join, relative, resolve } from "node:path";
import { readText } from "../state/state-files.ts";
import { keepRecordedImage } from "../terminal/open-runtime.ts";
import { compareRenderedFilesToDisk, writeChangedRenderedFiles } from "../engine/write-files.ts";
import { renderLocalRuntimeConfigFiles } from "../render/local-config-files.ts";
import type { RenderedFile } from "../render/monitoring/monitoring-files.ts";
import { renderDockerFiles } from "../render/compose/docker-config-files.ts";
import { renderClusterManifest } from "../runtimes/kubernetes/deploy.ts";
import { createRefusalError, UsageError, VedetteError } from "../base/errors.ts";
import { isSameFeatureRelease } from "../cluster/versions/default-image-policy.ts";
import { formatAdvice } from "../base/program-name.ts";
import { advise, setting, vedette } from "../base/remedy.ts";
import { isIpAddress } from "../config/names-and-addresses.ts";
import { ComposeProject } from "../runtimes/docker/compose-project.ts";
import { ensureSecrets, readSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { readManualPages, readStandaloneScript } from "../runtimes/control-plane/package-files.ts";
import { getStatePaths } from "../state/state-paths.ts";
import { assertStateDirUsable, readStateDirMarker } from "../state/state-marker.ts";
import { assertStateDirNotHijackable } from "../runtimes/control-plane/reserved-path.ts";
import { renderHostUnits } from "../render/systemd/host-units.ts";
import { isOnWorkstation, type Topology, type RuntimeKind } from "../config/topology.ts";
import type { Invocation } from "../terminal/command.ts";
import { createUnsupportedOnKubernetesError } from "../features/kubernetes/pod-exec.ts";
import { loadTopologyFromOptions } from "../terminal/select-topology.ts";
import { assertChangedDefaultsChosen } from "../config/changed-defaults.ts";
import { getComposeDefaultsVersion } from "../render/compose/compose-file.ts";

/**
 * Implements `vedette render`: writes the Redis configuration or Compose files, or prints the Kubernetes
 * manifests.
 */
export async function runRenderCommand(invocation: Invocation): Promise<number> {
  const { topology } = keepRecordedImage(loadTopologyFromOptions(invocation.options));
  await RENDERERS[topology.runtime](topology, invocation);
  return 0;
}

const RENDERERS: Record<RuntimeKind, (topology: Topology, invocation: Invocation) => Promise<void>> = {
  local: writeLocalFiles,
  docker: writeComposeFiles,
  kubernetes: printManifest,
  hosts: writeHostFiles,
};

async function writeLocalFiles(topology: Topology, invocation: Invocation): Promise<void> {
  writeFiles(join(topology.baseDir, "config"), await renderLocalRuntimeConfigFiles(topology), invocation);
}

/** Writes the nodes' configuration and each host's units for review. Only `vedette up` installs them. */
async function writeHostFiles(configured: Topology, invocation: Invocation): Promise<void> {
  const topology = await resolveHostAddresses(configured, invocation);
  const units = topology.hosts.flatMap(({ name }) =>
    renderHostUnits({ topology, hostName: name, build: "BUILD" }, "DEPLOYMENT").map(({ path, content }) => ({
      path: join("hosts", name, basename(path)),
      content,
    })),
  );
  const files = [...(await renderLocalRuntimeConfigFiles(topology)), ...units];
  writeFiles(join(topology.baseDir, "config"), files, invocation);
}

/** Prometheus and HAProxy match the addresses that the nodes announce, which may differ from the SSH host names. */
async function resolveHostAddresses(topology: Topology, invocation: Invocation): Promise<Topology> {
  if (!isOnWorkstation(topology) || topology.hosts.every(({ address }) => isIpAddress(address)))
    return topology;
  const { fetchDeployedAddresses } = await import("../features/hosts/forward-command.ts");
  return fetchDeployedAddresses({ ...invocation, topology }).catch((error: unknown) => {
    if (!(error instanceof VedetteError)) throw error;
    invocation.io.log(
      `warning: no reachable host has cluster ${topology.name}, so the files contain SSH host names instead of the addresses that ${formatAdvice(vedette`up`)} detects; run ${formatAdvice(vedette`render`)} again after it`,
    );
    return topology;
  });
}

/** Writes the Compose files next to the configuration file, where users run `docker compose`. */
async function writeComposeFiles(topology: Topology, invocation: Invocation): Promise<void> {
  const { io, options } = invocation;
  const script = readStandaloneScript("node-start.sh");
  const dir = toComposePath(relative(topology.baseDir, join(topology.stateDir, "docker")));
  const passwordFile = getMountedPasswordPath(topology, dir);
  const files = await renderDockerFiles(topology, {
    script,
    manualPages: readManualPages(),
    passwordFile,
    dir,
    supervisorHost: null,
  });
  const paths = getStatePaths(topology);
  if (readStateDirMarker(paths) !== null) assertStateDirUsable(topology, paths);
  const previous = readText(join(options.out ?? topology.baseDir, "docker-compose.yml"));
  assertChangedDefaultsChosen(topology, getComposeDefaultsVersion(previous ?? ""));
  checkRenderedImage(topology, invocation);
  if (!options.dryRun) await writeMountedSecrets(topology);
  writeFiles(topology.baseDir, files, invocation);
  if (!options.dryRun) io.log("To start the cluster without Vedette, run `docker compose up -d`");
}

/**
 * Compares the server image with that of the existing Compose file, whose volumes may have data.
 * @throws {VedetteError} if the feature release would change although the configuration names no image
 */
function checkRenderedImage(
  { baseDir, images, usesDefaultImage }: Topology,
  { io, options }: Invocation,
): void {
  const file = join(options.out ?? baseDir, "docker-compose.yml");
  const previous = /^x-node: &node\n +image: (\S+)/m.exec(readText(file) ?? "")?.[1];
  if (previous === undefined || isSameFeatureRelease(previous, images.redis)) return;
  const risk = `the server image changes from ${previous} to ${images.redis}. Compose does not check that the new server can load existing data, and the change may be irreversible`;
  if (usesDefaultImage !== true) return io.log(`warning: ${risk}, so take a backup first`);
  throw createRefusalError(
    `replacing ${file}: ${risk}`,
    advise`set ${setting("images.redis")} to the image that you want; if the cluster has no data, you can delete the file instead`,
  );
}

async function printManifest(topology: Topology, { io, options }: Invocation): Promise<void> {
  if (options.out !== undefined)
    throw createUnsupportedOnKubernetesError(
      "render --out",
      advise`redirect the output of ${vedette`render`} to a file instead`,
    );
  io.out(await renderClusterManifest(topology));
  const secret = topology.security.tls?.secret;
  if (secret !== undefined && secret.from !== "user")
    io.log(
      `the pods will wait for the Secret ${secret.name}, which only ${formatAdvice(vedette`up`)} creates; set kubernetes.tlsSecret to use your own Secret`,
    );
}

/** Writes the files that changed, or only compares them with `--dry-run`, and prints the status of each. */
function writeFiles(defaultDirectory: string, files: RenderedFile[], { io, options }: Invocation): void {
  const directory = options.out === undefined ? defaultDirectory : resolve(options.out);
  const written = options.dryRun
    ? compareRenderedFilesToDisk(directory, files)
    : writeChangedRenderedFiles(directory, files);
  const displayPath = relative(process.cwd(), directory) || ".";
  for (const { path, status } of written) io.out(`${status.padEnd(9)}  ${join(displayPath, path)}`);
  const changedCount = written.filter(({ status }) => status !== "unchanged").length;
  if (options.dryRun)
    io.log(changedCount === 0 ? "no files would be written" : `files that would be written: ${changedCount}`);
}

/**
 * Generates the ACL users, passwords and certificates that the containers mount, so that `docker compose up`
 * works without Vedette.
 */
async function writeMountedSecrets(topology: Topology): Promise<void> {
  const { auth, password, tls } = topology.security;
  const hasGeneratedSecrets =
    auth === "acl" ||
    password?.from === "generated" ||
    tls !== null ||
    topology.monitoring?.alertmanager != null;
  if (!hasGeneratedSecrets) return;
  const paths = getStatePaths(topology);
  assertStateDirNotHijackable(topology);
  assertStateDirUsable(topology, paths);
  await ensureSecrets(topology, Date.now());
  new ComposeProject(topology, paths, readSecrets(topology), "").writeSecrets();
}

/**
 * Returns the path from which Docker mounts the password for Vedette's own processes, or null if
 * authentication is off.
 */
function getMountedPasswordPath({ security, baseDir }: Topology, dir: string): string | null {
  const { auth, password } = security;
  if (auth === "off") return null;
  if (auth === "acl" || password?.from === "generated") return `${dir}/secret`;
  if (password?.from === "file") return toComposePath(relative(baseDir, password.path));
  throw new UsageError("rendering the Compose file: Docker can only mount the password from a file", {
    next: advise`set ${setting("security.passwordFile")}, or remove the password setting so that Vedette generates a password`,
  });
}

/**
 * Prefixes a relative path with `./`, because Compose treats a path without a leading dot as a volume name.
 */
function toComposePath(path: string): string {
  return path.startsWith("/") || path.startsWith(".") ? path : `./${path}`;
}
