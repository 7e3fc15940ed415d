import { spawn } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { createReadStream, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { Readable } from "node:stream";
import { VERSION } from "../../base/version.ts";
import { ARCHITECTURES, BUILDS_DIR } from "../../render/systemd/host-layout.ts";
import { listManualPages, resolvePackageFile } from "../../runtimes/control-plane/package-files.ts";
import type { HostFacts } from "./host-facts.ts";
import { changeHost, formatCall } from "./host-script.ts";
import type { SshSession } from "./ssh-session.ts";
import type { ReleaseArchive } from "./release-archive.ts";

/** The installation of Vedette on the workstation, from which the hosts get theirs. */
export interface LocalPackage {
  root: string;
  /** Relative to `root`. */
  files: string[];
  /** The version and a hash of the files. */
  id: string;
  /** `machine` is the `uname -m` of the hosts that can run this Node.js, or null if it is not portable. */
  node: { id: string; machine: string | null };
}

/** The self-contained tree for one host. */
export interface HostBuild {
  /** The name of its directory in /opt/vedette, which ends with the ID of its Node.js. */
  name: string;
  /** A Node.js binary on the host that the build can use. Null if one must be uploaded. */
  hostNode: string | null;
  /** The archive whose Node.js is uploaded instead of the workstation's. */
  archive?: ReleaseArchive;
}

/** Matches the files of the library and of the build process, which the hosts do not need. */
const UNUSED_FILE = /^dist\/(?:\.|index\.|library-|types\/)/;

/** Lists and hashes the files of the running Vedette. */
export function readLocalPackage(): LocalPackage {
  const root = dirname(dirname(resolvePackageFile("dist/agent.js")));
  const listFiles = (dir: string) =>
    existsSync(join(root, dir))
      ? readdirSync(join(root, dir), { recursive: true, encoding: "utf8" }).map((name) => `${dir}/${name}`)
      : [];
  const files = ["package.json", ...["dist", "assets"].flatMap(listFiles), ...listManualPages()]
    .filter((file) => !UNUSED_FILE.test(file) && statSync(join(root, file)).isFile())
    .toSorted();
  const hash = createHash("sha256");
  for (const file of files) hash.update(`${file}\0`).update(readFileSync(join(root, file)));
  // Distributions link Node.js to their own libraries, and Alpine's uses musl.
  const isPortable =
    process.platform === "linux" &&
    !/"node_shared\w*":true/.test(JSON.stringify(process.config)) &&
    !existsSync("/etc/alpine-release");
  const node = {
    id: `node${process.versions.node}`,
    machine: isPortable ? ([...ARCHITECTURES].find(([, arch]) => arch === process.arch)?.[0] ?? null) : null,
  };
  return { root, files, id: `${VERSION}-${hash.digest("hex").slice(0, 12)}`, node };
}

/**
 * Selects the build for a host. If the workstation's Node.js cannot run there, the build uses the Node.js of this
 * version's release: from the host if it has one, or else from `archive`. Returns null if there is neither.
 */
export function selectHostBuild(
  { id, node }: Pick<LocalPackage, "id" | "node">,
  { machine, builds, release }: Pick<HostFacts, "machine" | "builds" | "release">,
  archive?: ReleaseArchive,
): HostBuild | null {
  if (node.machine !== machine) {
    const name = `${id}-release`;
    if (release?.version === VERSION) return { name, hostNode: release.node };
    if (builds.includes(name)) return { name, hostNode: `${BUILDS_DIR}/${name}/node` };
    return archive === undefined ? null : { name, hostNode: null, archive };
  }
  const sibling = builds.find((name) => name.endsWith(`-${node.id}`));
  return {
    name: `${id}-${node.id}`,
    hostNode: sibling === undefined ? null : `${BUILDS_DIR}/${sibling}/node`,
  };
}

/** Uploads a build to a temporary directory, checks that it runs, and renames it. */
export async function installBuild(
  session: SshSession,
  local: LocalPackage,
  build: HostBuild,
): Promise<void> {
  const action = "installing Vedette";
  const staging = `${BUILDS_DIR}/.upload-${randomUUID()}`;
  // COPYFILE_DISABLE keeps the tar of macOS from adding files with extended attributes.
  const tar = spawn("tar", ["-cf", "-", "-C", local.root, ...local.files], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, COPYFILE_DISABLE: "1" },
  });
  tar.once("error", (error) => tar.stdout.destroy(error));
  const unpack = 'umask 022 && mkdir -p "$1" && tar -xf - -C "$1" --no-same-owner --no-same-permissions';
  await session
    .run(action, ["sh", "-c", unpack, "sh", staging], { input: tar.stdout })
    .finally(() => tar.kill());
  if (build.archive !== undefined)
    await session.run(
      action,
      ["sh", "-c", 'umask 022 && tar -xzOf - "$2" >"$1/node"', "sh", staging, build.archive.nodePath],
      { input: Readable.from(build.archive.content) },
    );
  else if (build.hostNode === null)
    await session.run(action, ["sh", "-c", 'umask 022 && cat >"$1/node"', "sh", staging], {
      input: createReadStream(process.execPath, { highWaterMark: 1 << 20 }),
    });
  await changeHost(session, action, [formatCall("finish_build", staging, build.name, build.hostNode ?? "")]);
}
