import { execFile, spawnSync, type ExecFileOptions } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { tryOrNull } from "../../../src/base/errors.ts";
import { COMMANDS } from "../../../src/cli/commands.ts";
import { repoFiles, repoRoot } from "../../repo-files.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";

/** scripts/release.sh needs dpkg and a portable LTS build of Node.js. A distribution's own build is not portable. */
const CAN_BUILD =
  spawnSync("dpkg-deb", ["--version"]).status === 0 &&
  process.release.lts !== undefined &&
  !/"node_shared\w*":true/.test(JSON.stringify(process.config));

/** The user `nobody` if the tests run as root. Otherwise they already run as an unprivileged user. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null;

let dir: string;
let release: string;

async function run(binary: string, args: string[], options: ExecFileOptions = {}): Promise<string> {
  return (await promisify(execFile)(binary, args, { ...options, encoding: "utf8" })).stdout;
}

function findArtifact(pattern: RegExp): string {
  return join(release, readdirSync(release).find((name) => pattern.test(name)) ?? String(pattern));
}

/** Lists the files and links under a directory. */
function listFiles(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** Returns the executable of every process whose working directory is in `directory`. */
function listExecutablesRunningIn(directory: string): string[] {
  return readdirSync("/proc")
    .filter((pid) => tryOrNull(() => readlinkSync(`/proc/${pid}/cwd`))?.startsWith(directory))
    .flatMap((pid) => tryOrNull(() => readlinkSync(`/proc/${pid}/exe`)) ?? []);
}

/**
 * Starts a cluster in a new directory as an unprivileged user, then removes it as
 * docs/getting-started/installation.md#uninstall describes.
 *
 * @param path the directories to put first on PATH
 * @param node the Node.js binary that must run the supervisor and appear in the systemd unit
 * @param commands shell commands that must succeed on the running cluster
 */
async function expectClusterLifecycle(path: string[], node: string, commands = ""): Promise<void> {
  const home = mkdtempSync(join(dir, "home-"));
  if (USER !== null) chownSync(home, USER.uid, USER.gid);
  const env = { PATH: [...path, process.env["PATH"]].join(delimiter), HOME: home, TMPDIR: home };
  const shell = (script: string) => run("sh", ["-ec", script], { cwd: home, env, ...USER });
  // The default ports may belong to the developer's own cluster.
  const port = await reserveTestPorts(10);
  const config = `{ redis: { port: ${port} }, sentinel: { port: ${port + 5} }, monitoring: off, console: off }`;
  try {
    await shell(`echo '${config}' >vedette.yaml; vedette up; vedette health; ${commands}`);
    expect(listExecutablesRunningIn(home)).toContain(node);
    expect(await shell("vedette service install --print")).toContain(`ExecStart="${node}" "${dir}/`);
    await shell("vedette clean --yes; rm -rf vedette.yaml .vedette ~/.cache/vedette");
    expect(listExecutablesRunningIn(home)).toEqual([]);
    expect(listFiles(home)).toEqual([]);
  } finally {
    await shell("[ ! -f vedette.yaml ] || vedette down --force");
  }
}

/** Runs a cluster and a failover with an npm installation whose commands are in `bin`. */
async function expectNpmInstallationToFailOver(bin: string): Promise<void> {
  const node = join(dir, "own-node/node");
  cpSync(process.execPath, node); // the user may be unable to enter root's home directory
  await expectClusterLifecycle([bin, dirname(node)], node, "vedette test-failover --yes");
}

function copyCheckoutTo(target: string): void {
  for (const file of repoFiles) cpSync(join(repoRoot, file), join(target, file));
}

beforeAll(() => {
  dir = realpathSync(mkdtempSync(join(tmpdir(), "vedette-release-")));
  chmodSync(dir, 0o755);
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

// npm installs the build's dependencies in its own clone, from its cache or from the registry.
describe("an installation from a Git URL", { timeout: 900_000 }, () => {
  let repository: string;
  const install = (cwd: string, ...args: string[]) =>
    run("npm", ["install", "--prefer-offline", "--no-audit", ...args, `git+file://${repository}`], { cwd });

  beforeAll(async () => {
    repository = join(dir, "repository");
    copyCheckoutTo(repository);
    const git = "git -c user.name=test -c user.email=test@example.com -c commit.gpgSign=false";
    await run("sh", ["-ec", `git init --quiet; git add --all; ${git} commit --quiet --message test`], {
      cwd: repository,
    });
  });

  it("gives a project the library, and a CLI that runs a cluster and a failover", async () => {
    const project = join(dir, "project");
    mkdirSync(project);
    writeFileSync(join(project, "package.json"), "{}");
    await install(project);
    expect(readdirSync(join(project, "node_modules/vedette/dist/types"))).toContain("index.d.ts");
    await expectNpmInstallationToFailOver(join(project, "node_modules/.bin"));
  });

  it("runs a cluster and a failover after a global installation", async () => {
    const prefix = join(dir, "npm-from-git");
    await install(dir, "--global", "--prefix", prefix);
    await expectNpmInstallationToFailOver(join(prefix, "bin"));
  });

  it("does not build when npm installs the dependencies of a checkout", async () => {
    const checkout = join(dir, "without-dependencies");
    copyCheckoutTo(checkout);
    expect(await run("npm", ["ci", "--omit=dev", "--offline", "--no-audit"], { cwd: checkout })).toContain(
      "scripts/prepare.mjs",
    );
    expect(readdirSync(checkout)).not.toContain("dist");
  });
});

describe.runIf(CAN_BUILD)("the release artifacts", () => {
  beforeAll(async () => {
    // Build in a copy, which has no dist/ like a fresh clone. Other tests are using the dist/ of this checkout.
    const checkout = join(dir, "checkout");
    copyCheckoutTo(checkout);
    symlinkSync(join(repoRoot, "node_modules"), join(checkout, "node_modules"));
    await run(join(checkout, "scripts/release.sh"), ["linux"], {
      env: { RELEASE_NODE: process.execPath, ...process.env },
    });
    release = join(checkout, "release");
  }, 900_000); // the compiler shares the cores with the other tests

  it("lists a correct checksum for every artifact", async () => {
    const output = await run("sha256sum", ["--check", "SHA256SUMS"], { cwd: release });
    expect(output.match(/: OK$/gm)).toHaveLength(readdirSync(release).length - 1);
  });

  it("lists the bundled packages and Node.js in the SBOM, but no build tools", () => {
    const sbom = JSON.parse(readFileSync(findArtifact(/\.cdx\.json$/), "utf8")) as {
      components: { name: string }[];
    };
    const names = sbom.components.map(({ name }) => name);
    expect(names).toEqual(expect.arrayContaining(["ioredis", "denque", "@aws-sdk/client-s3", "node"]));
    expect(names.filter((name) => ["esbuild", "vitest", "typescript"].includes(name))).toEqual([]);
  });

  it("runs the Linux archive through a symbolic link, and documents every command in its man page", async () => {
    const root = join(dir, "unpacked archive");
    mkdirSync(root);
    await run("tar", ["-xzf", findArtifact(/-linux-/), "-C", root, "--strip-components=1"]);
    symlinkSync(join(root, "bin/vedette"), join(dir, "vedette"));
    expect(await run(join(dir, "vedette"), ["--version"])).toMatch(/^\d+\.\d+\.\d+/);
    const manPage = String(gunzipSync(readFileSync(join(root, "share/man/man1/vedette.1.gz"))));
    for (const { usage } of COMMANDS) expect(manPage.replaceAll("\\-", "-")).toContain(`vedette ${usage}`);
  });

  it("installs the npm tarball, runs a cluster and a failover, and uninstalls without leftovers", async () => {
    const prefix = join(dir, "npm");
    const npm = (...args: string[]) =>
      run("npm", [...args, "--global", "--offline", "--prefix", prefix, "--cache", join(dir, "npm-cache")]);
    await npm("install", findArtifact(/\.tgz$/));
    await expectNpmInstallationToFailOver(join(prefix, "bin"));
    await npm("uninstall", "vedette");
    expect(listFiles(prefix)).toEqual([]);
  });

  it("installs the .deb, runs a cluster on the included Node.js and uninstalls without leftovers", async () => {
    // dpkg gets its own root directory and an empty database, which lacks the C library.
    const root = join(dir, "debian");
    mkdirSync(join(root, "var/lib/dpkg"), { recursive: true });
    const options = [`--root=${root}`, `--log=${dir}/dpkg.log`, "--force-depends,not-root,bad-path"];
    await run("dpkg", [...options, "--install", findArtifact(/\.deb$/)]);
    const nodeDir = join(dir, "broken-node");
    mkdirSync(nodeDir);
    writeFileSync(join(nodeDir, "node"), "#!/bin/sh\nexit 127\n", { mode: 0o755 });
    await expectClusterLifecycle([join(root, "usr/bin"), nodeDir], join(root, "usr/lib/vedette/node"));
    await run("dpkg", [...options, "--remove", "vedette"]);
    expect(readdirSync(root)).toEqual(["var"]);
  });
});
