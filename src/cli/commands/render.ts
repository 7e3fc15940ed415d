import { readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { compareFiles, writeFiles } from "../../operations/write-files.ts";
import { renderHere } from "../../render/bundle.ts";
import type { RenderedFile } from "../../render/companion-files.ts";
import { renderDockerBundle } from "../../render/docker-bundle.ts";
import { manifestOf } from "../../runtimes/kubernetes/deploy.ts";
import { UsageError } from "../../errors.ts";
import { ComposeProject } from "../../runtimes/docker/project.ts";
import { makeSecrets, readSecrets } from "../../runtimes/state/secrets.ts";
import { packageFile } from "../../runtimes/state/package-root.ts";
import { statePaths } from "../../runtimes/state/paths.ts";
import { assertOwnState } from "../../runtimes/state/state-dir.ts";
import { assertStateDirReserved } from "../../runtimes/state/reserved-path.ts";
import type { Topology } from "../../topology/model.ts";
import type { Invocation } from "../command.ts";
import { notThere } from "../kubernetes/in-pod.ts";
import { openTopology } from "../open.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const { topology } = openTopology(options);
  if (topology.runtime === "kubernetes") {
    if (options.out !== undefined) throw notThere("render --out", "it prints one file: vedette render >FILE");
    io.out(await manifestOf(topology, options.program === true, minorOf(options.kubeVersion)));
    const secret = topology.security.tls?.secret;
    if (secret !== undefined && secret.from !== "user" && options.program !== true)
      io.note(
        `pods wait for the Secret ${secret.name}, which vedette up alone makes: name one of yours in kubernetes.tlsSecret`,
      );
    return 0;
  }
  if (options.kubeVersion !== undefined)
    throw new UsageError(
      `rendering ${topology.name} for Kubernetes ${options.kubeVersion}: it runs elsewhere`,
      {
        next: "add --runtime kubernetes",
      },
    );
  if (options.program === true)
    throw new UsageError(`rendering the program of ${topology.name}: only pods need it`, {
      next: "vedette render --program --runtime kubernetes",
    });
  const { below, files } = await bundle(topology);
  if (!options.dryRun) await writeMounted(topology);
  const directory = options.out === undefined ? join(topology.baseDir, below) : resolve(options.out);
  const written = options.dryRun ? compareFiles(directory, files) : writeFiles(directory, files);
  const shown = relative(process.cwd(), directory) || ".";
  for (const { path, what } of written) io.out(`${what.padEnd(9)}  ${join(shown, path)}`);
  const differing = written.filter(({ what }) => what !== "unchanged").length;
  if (options.dryRun) io.note(differing === 0 ? "nothing would be written" : `${differing} would be written`);
  else if (topology.runtime === "docker") io.note("Start it without Vedette: docker compose up -d");
  return 0;
}

/** As `kubectl version` prints it, or shorter. */
function minorOf(version: string | undefined): number | undefined {
  if (version === undefined) return undefined;
  const minor = Number(/^v?1\.(\d+)(?:$|[.+-])/.exec(version)?.[1]);
  if (minor >= 20) return minor;
  throw new UsageError(`reading --kube-version ${version}: it is 1.20 or a later one`, {
    next: "kubectl version tells the server's",
  });
}

/** Users and certificates, which containers mount: without Vedette nobody else makes them. */
async function writeMounted(topology: Topology): Promise<void> {
  const { auth, password, tls } = topology.security;
  const isMade =
    auth === "acl" ||
    password?.from === "generated" ||
    tls !== null ||
    topology.monitoring?.alertmanager != null;
  if (topology.runtime !== "docker" || !isMade) return;
  const paths = statePaths(topology);
  assertStateDirReserved(topology);
  assertOwnState(topology, paths);
  await makeSecrets(topology, Date.now());
  new ComposeProject(topology, paths, readSecrets(topology), "").writeSecrets();
}

/** Compose looks for its file where people call it: beside the topology. */
async function bundle(topology: Topology): Promise<{ below: string; files: RenderedFile[] }> {
  if (topology.runtime !== "docker") return { below: "config", files: await renderHere(topology) };
  const script = readFileSync(packageFile("assets/node-start.sh"), "utf8");
  const dir = fromHere(relative(topology.baseDir, join(topology.stateDir, "docker")));
  const secret = mountedPassword(topology, dir);
  const parts = { script, secret, dir, stewardHost: null };
  return { below: ".", files: await renderDockerBundle(topology, parts) };
}

/** Where Docker finds the password with which Vedette's own programs come. */
function mountedPassword({ security, baseDir }: Topology, dir: string): string | null {
  const { auth, password } = security;
  if (auth === "off") return null;
  if (auth === "acl" || password?.from === "generated") return `${dir}/secret`;
  if (password?.from === "file") return fromHere(relative(baseDir, password.path));
  throw new UsageError("rendering the Compose file: Docker mounts the password from a file", {
    next: "set security.passwordFile, or leave the place of the password out: one is generated then",
  });
}

/** Compose takes a path without a dot for the name of a volume. */
function fromHere(path: string): string {
  return path.startsWith("/") || path.startsWith(".") ? path : `./${path}`;
}
