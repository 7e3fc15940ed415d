import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import type { DockerEngine } from "./docker-engine.ts";
import { AUX_SERVICE_IMAGES } from "../../../src/config/settings/default-images.ts";

/**
 * The server binaries in the test image. Test images are assembled from the host's binaries and contain only
 * the parts of the official images that nodes need.
 */

const SERVER_BINARIES =
  `redis-server redis-sentinel redis-cli redis-benchmark redis-check-rdb redis-check-aof`.split(" ");
const SHELL_TOOLS =
  `awk basename cat chmod chown cp cut date df dirname du echo env expr find grep head id kill ln ls mkdir mv
  od printf rm sed sleep sort stat sync tail test timeout touch tr true uname uniq wc`.split(/\s+/);
/** The UID and GID of the user `redis` or `valkey` in the official images. */
const SERVER_UID = 999;
/** The UID and GID of the user `nobody`, which runs Prometheus in the official image. */
const PROMETHEUS_UID = 65_534;
/** The UID and GID of the user `node` in the official Node.js images. */
const NODEJS_UID = 1000;

/**
 * Imports an image with the host's Redis under the given name. `engine` selects whether the binaries are
 * named `redis-*` or `valkey-*`.
 */
export async function importRedisImage(
  docker: DockerEngine,
  name: string,
  engine: "redis" | "valkey" = "redis",
): Promise<void> {
  const dir = engine === "redis" ? "/usr/local/bin" : "/usr/local/lib";
  const binaries = SERVER_BINARIES.map((binary): [string, string] => [binary, `${dir}/${binary}`]);
  await importImage(docker, name, binaries, ["WORKDIR /data", "VOLUME /data"], (root) => {
    // Redis is a single binary that selects its mode by its file name, so the Valkey names need wrapper
    // scripts.
    for (const [binary, path] of engine === "redis" ? [] : binaries) {
      const script = join(root, "usr/local/bin", binary.replace("redis", engine));
      writeFileSync(script, `#!/bin/sh\nexec ${path} "$@"\n`, { mode: 0o755 });
    }
  });
}

/**
 * Imports an image equivalent to the one that the Dockerfile builds: Node.js, the built package, and the
 * cluster and state directories.
 */
export async function importSupervisorImage(docker: DockerEngine, name: string): Promise<void> {
  const file = readFileSync("Dockerfile", "utf8");
  const copied = [...file.matchAll(/^COPY --from=build \/vedette\/(\S+) \/vedette\/(\S+)$/gm)];
  const entrypoint = /^ENTRYPOINT .*$/m.exec(file)?.[0] ?? "";
  await importImage(
    docker,
    name,
    [["node", "/usr/local/bin/node"]],
    ["WORKDIR /cluster", entrypoint],
    (root) => {
      for (const [, from = "", to = ""] of copied)
        cpSync(from, join(root, "vedette", to), { recursive: true });
      for (const dir of ["cluster", "state"]) mkdirSync(join(root, dir));
      chownSync(join(root, "state"), NODEJS_UID, NODEJS_UID);
    },
  );
}

/**
 * Imports substitutes for the exporter, Prometheus, Alertmanager and HAProxy images under their default
 * names.
 */
export async function importAuxServiceImages(docker: DockerEngine): Promise<void> {
  const { exporter, prometheus, alertmanager, proxy } = AUX_SERVICE_IMAGES;
  const binary = "prometheus-redis-exporter";
  await importImage(docker, exporter, [[binary, "/redis_exporter"]], ['ENTRYPOINT ["/redis_exporter"]']);
  await importImage(docker, proxy, [["haproxy", "/usr/local/bin/haproxy"]], []);
  await importStatefulImage(docker, prometheus, "prometheus", "prometheus");
  await importStatefulImage(docker, alertmanager, "prometheus-alertmanager", "alertmanager");
}

/** Imports the image of a service that stores its data in `/<name>` (Prometheus or Alertmanager). */
async function importStatefulImage(
  docker: DockerEngine,
  image: string,
  binary: string,
  name: string,
): Promise<void> {
  const changes = [`ENTRYPOINT ["/bin/${name}"]`, `WORKDIR /${name}`];
  await importImage(docker, image, [[binary, `/bin/${name}`]], changes, (root) => {
    mkdirSync(join(root, name));
    chownSync(join(root, name), PROMETHEUS_UID, PROMETHEUS_UID);
    // The official Alertmanager binary embeds its templates, but Debian's reads them from disk.
    const templates = `/usr/share/prometheus/${name}`;
    if (existsSync(templates)) cpSync(templates, join(root, templates), { recursive: true });
  });
}

async function importImage(
  docker: DockerEngine,
  name: string,
  binaries: readonly [program: string, path: string][],
  changes: readonly string[],
  customizeRoot: (root: string) => void = () => {},
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "vdk-image-"));
  try {
    for (const dir of ["bin", "data", "dev", "etc", "proc", "run", "sys", "tmp", "usr/bin", "usr/local/bin"])
      mkdirSync(join(root, dir), { recursive: true });
    for (const [binary, path] of binaries) addBinary(root, binary, path);
    for (const tool of SHELL_TOOLS) addBinary(root, tool, `/usr/bin/${tool}`);
    addBinary(root, "sh", "/bin/sh");
    chmodSync(join(root, "tmp"), 0o1777);
    chownSync(join(root, "data"), SERVER_UID, SERVER_UID);
    writeFileSync(
      join(root, "etc/passwd"),
      `root:x:0:0::/:/bin/sh\nredis:x:${SERVER_UID}:${SERVER_UID}::/data:/bin/sh\n`,
    );
    writeFileSync(join(root, "etc/group"), `root:x:0:\nredis:x:${SERVER_UID}:\n`);
    customizeRoot(root);
    const tar = join(docker.dir, "image.tar");
    execFileSync("tar", ["--create", "--numeric-owner", "--file", tar, "--directory", root, "."]);
    const path = "ENV PATH=/usr/local/bin:/usr/bin:/bin";
    await docker.docker("import", ...[path, ...changes].flatMap((change) => ["--change", change]), tar, name);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/**
 * Copies a binary and its shared libraries into the image root. Resolves symlinks, so that each copy is a
 * regular file.
 */
function addBinary(root: string, binary: string, path: string): void {
  const found = execFileSync("which", [binary], { encoding: "utf8" }).trim();
  const source = realpathSync(found);
  copyIntoRoot(root, source, path);
  for (const library of listSharedLibraries(source)) {
    // The binaries from conda-forge find their libraries relative to their own directory.
    const target = library.replace(`${dirname(source)}/../`, `${dirname(path)}/../`);
    copyIntoRoot(root, realpathSync(library), target);
  }
}

function listSharedLibraries(binary: string): string[] {
  try {
    const output = execFileSync("ldd", [binary], { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] });
    return output.match(/\/[^\s)]+/g) ?? [];
  } catch {
    return []; // a script or a statically linked binary
  }
}

function copyIntoRoot(root: string, source: string, path: string): void {
  const target = join(root, path);
  if (existsSync(target)) return;
  mkdirSync(dirname(target), { recursive: true });
  copyFileSync(source, target);
  chmodSync(target, basename(target).startsWith("lib") ? 0o644 : 0o755);
}
