import { spawn, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, copyFile, mkdir, mkdtemp, readFile, rm, symlink, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, describe, expect, test } from "vitest";
import { TEST_AREAS } from "./test-areas.ts";
import { waitFor } from "./support/wait-timeout.ts";

// The script runs with an isolated PATH that contains a few basic tools and stubs that record their calls.
// Nothing is installed, started or stopped on the real host.

const script = fileURLToPath(new URL("../scripts/bootstrap.sh", import.meta.url));
const tools = "sh cat chmod env find grep mkdir mktemp rm sleep tail touch true".split(" ");
const redisBinaries = ["redis-server", "redis-sentinel", "redis-cli", "redis-benchmark", "redis-check-rdb"];

interface FakeHost {
  directory: string;
  bin: string;
  policy: string;
  units: string;
  /** Adds a stub executable. Each call is recorded as one line: `name arguments`. */
  stub(name: string, body?: string): Promise<void>;
  calls(): Promise<string[]>;
  environment(): NodeJS.ProcessEnv;
  run(...modes: string[]): { code: number | null; output: string };
}

const tempDirs: string[] = [];

afterEach(async () => {
  for (const directory of tempDirs.splice(0)) await rm(directory, { recursive: true });
});

function findOnPath(tool: string): string {
  const directory = (process.env["PATH"] ?? "").split(delimiter).find((dir) => existsSync(join(dir, tool)));
  if (directory === undefined) throw new Error(`this test requires ${tool} on the PATH`);
  return join(directory, tool);
}

async function createFakeCheckout(checkout: string): Promise<void> {
  for (const dir of ["scripts", "src", "node_modules", "dist"])
    await mkdir(join(checkout, dir), { recursive: true });
  await copyFile(script, join(checkout, "scripts/bootstrap.sh"));
  for (const file of ["package.json", "package-lock.json", "tsconfig.json", "src/index.ts"])
    await writeFile(join(checkout, file), "");
  for (const name of ["build", "licenses"]) await writeFile(join(checkout, `scripts/${name}.mjs`), "");
  const later = new Date(Date.now() + 60_000);
  for (const file of ["node_modules/.package-lock.json", "dist/.stamp"]) {
    await writeFile(join(checkout, file), "");
    await utimes(join(checkout, file), later, later);
  }
}

/** Creates a fake host with Node.js, npm and an up-to-date build. `redis` adds the Redis binaries. */
async function createFakeHost(options: { redis: boolean }): Promise<FakeHost> {
  const directory = await mkdtemp(join(tmpdir(), "vedette-bootstrap-"));
  tempDirs.push(directory);
  const [bin, checkout, units] = [
    join(directory, "bin"),
    join(directory, "checkout"),
    join(directory, "units"),
  ];
  for (const dir of [bin, checkout, units]) await mkdir(dir);
  for (const tool of tools) await symlink(findOnPath(tool), join(bin, tool));
  await createFakeCheckout(checkout);

  const log = join(directory, "calls");
  const policy = join(directory, "policy-rc.d");
  const environment = () => ({
    PATH: bin,
    VEDETTE_POLICY_RC_D: policy,
    VEDETTE_UNIT_DIRS: units,
    VEDETTE_PYTHON: join(bin, "debians-python"),
    TMPDIR: directory,
  });
  const host: FakeHost = {
    directory,
    bin,
    policy,
    units,
    environment,
    async stub(name, body = "") {
      await writeFile(join(bin, name), `#!/bin/sh\necho "${name} $*" >>"${log}"\n${body}\n`);
      await chmod(join(bin, name), 0o755);
    },
    async calls() {
      return existsSync(log) ? (await readFile(log, "utf8")).trim().split("\n") : [];
    },
    run(...modes) {
      const args = [join(checkout, "scripts/bootstrap.sh"), ...(modes.length > 0 ? modes : ["runtime"])];
      const result = spawnSync("/bin/sh", args, { cwd: checkout, env: environment(), encoding: "utf8" });
      return { code: result.status, output: result.stdout + result.stderr };
    },
  };
  await host.stub("node", "echo v26.0.0");
  await host.stub("npm", "mkdir -p node_modules && touch node_modules/.package-lock.json");
  await host.stub("id", "echo 0");
  await host.stub("systemctl");
  if (options.redis)
    for (const binary of redisBinaries) await host.stub(binary, renderRedisVersionStub("7.0.15"));
  return host;
}

/** A stub for `micromamba create -y -q -p PREFIX` that installs a binary named after the prefix directory. */
const MICROMAMBA_STUB = 'mkdir -p "$5/bin" && touch "$5/bin/${5##*/}" && chmod 755 "$5/bin/${5##*/}"';

const renderRedisVersionStub = (version: string) =>
  `echo "Redis server v=${version} sha=00000000:0 malloc=jemalloc bits=64"`;

/** Returns shell code that simulates installing Redis by creating stub binaries and systemd units. */
function renderRedisInstallStub(host: FakeHost): string {
  return `
touch "${host.units}/redis-server.service" "${host.units}/redis-sentinel.service"
for binary in ${redisBinaries.join(" ")}; do
  [ -e "${host.bin}/$binary" ] && continue
  printf '#!/bin/sh\\n%s\\n' '${renderRedisVersionStub("7.0.15")}' >"${host.bin}/$binary"
  chmod 755 "${host.bin}/$binary"
done`;
}

/**
 * Returns a stub for `apt-get` that installs Redis and, like dpkg, consults `policy-rc.d` before starting
 * each service.
 */
function renderAptGetStub(host: FakeHost): string {
  return `
case "$*" in *" -y install "*) ;; *) exit 0 ;; esac
for service in redis-server.service redis-sentinel.service cron; do
  "${host.policy}" --quiet $service start; echo "policy $service $?" >>"${host.directory}/calls"
done
${renderRedisInstallStub(host)}`;
}

describe("a host with all dependencies installed", () => {
  test("prints nothing and runs only two version checks", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub("apt-get");
    expect(host.run()).toEqual({ code: 0, output: "" });
    expect(await host.calls()).toEqual(["node --version", "redis-server --version"]);
  });

  test.each([
    ["redis-server", "6.2.14", "requires Redis 7.0 or newer"],
    ["redis-server", "5.0.7", "requires Redis 7.0 or newer"],
  ])("rejects %s %s", async (binary, version, message) => {
    const host = await createFakeHost({ redis: true });
    await host.stub(binary, renderRedisVersionStub(version));
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toContain(message);
    expect(output).toContain(version);
  });

  test.each(["v20.19.0", "v25.9.0"])("rejects Node.js %s", async (version) => {
    const host = await createFakeHost({ redis: true });
    await host.stub("node", `echo ${version}`);
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toMatch(new RegExp(`Node\\.js 26 or newer.*${version}`));
  });

  test("reports that Node.js is missing", async () => {
    const host = await createFakeHost({ redis: true });
    await rm(join(host.bin, "node"));
    expect(host.run().output).toMatch(/`node` was not found on the PATH.*nodejs\.org/);
  });

  test("requires the same minimum Node.js version as package.json", async () => {
    const text = await readFile(script, "utf8");
    const manifest: unknown = JSON.parse(await readFile(new URL("../package.json", import.meta.url), "utf8"));
    expect(manifest).toMatchObject({ engines: { node: `>=${/^node_minimum=(.+)$/m.exec(text)?.[1]}` } });
  });
});

describe("npm packages and the build", () => {
  test("runs npm ci once when the lock file is newer than node_modules", async () => {
    const host = await createFakeHost({ redis: true });
    const later = new Date(Date.now() + 120_000);
    await utimes(join(host.directory, "checkout/package-lock.json"), later, later);
    await host.stub("npm", "touch -r package-lock.json node_modules/.package-lock.json");
    const { code, output } = host.run();
    expect(code).toBe(0);
    expect(output).toContain("package-lock.json is newer");
    const installs = (await host.calls()).filter((call) => call.startsWith("npm "));
    expect(installs).toEqual(["npm ci --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error"]);
  });

  test("exits with a one-line explanation when npm ci fails", async () => {
    const host = await createFakeHost({ redis: true });
    await rm(join(host.directory, "checkout/node_modules"), { recursive: true });
    await host.stub("npm", "echo ENETUNREACH >&2; exit 1");
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toContain("node_modules is missing");
    expect(output.trimEnd()).toMatch(/npm ci failed.*registry is reachable, .*again\.$/);
  });

  test.each(["src/index.ts", "package.json"])("rebuilds when %s changes", async (file) => {
    const host = await createFakeHost({ redis: true });
    const later = new Date(Date.now() + 120_000);
    await utimes(join(host.directory, "checkout", file), later, later);
    host.run();
    expect(await host.calls()).toContain("node scripts/build.mjs");
  });

  test("does not require Redis in `build` mode", async () => {
    const host = await createFakeHost({ redis: false });
    expect(host.run("build")).toEqual({ code: 0, output: "" });
  });
});

describe("root on Debian without Redis", () => {
  test("installs Redis and prevents its services from starting now or after a reboot", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("apt-get", renderAptGetStub(host));
    const { code, output } = host.run();
    expect(output).toMatch(
      /Redis binaries, which are missing: redis-server .*Installing with apt-get: redis-server redis-sentinel/,
    );
    expect(code).toBe(0);
    const calls = await host.calls();
    expect(calls.filter((call) => call.includes("-y install"))).toEqual([
      expect.stringMatching(/--no-install-recommends redis-server redis-sentinel redis-tools$/),
    ]);
    expect(calls.filter((call) => call.startsWith("policy"))).toEqual([
      "policy redis-server.service 101",
      "policy redis-sentinel.service 101",
      "policy cron 0",
    ]);
    expect(calls.filter((call) => call.startsWith("systemctl"))).toEqual([
      "systemctl disable --now redis-server",
      "systemctl disable --now redis-sentinel",
    ]);
    expect(existsSync(host.policy)).toBe(false);
    expect(host.run()).toEqual({ code: 0, output: "" });
  });

  test("updates the package lists once when apt-get does not know the packages", async () => {
    const host = await createFakeHost({ redis: false });
    const updatedMarker = join(host.directory, "known");
    const requireUpdate = `case "$*" in *update) touch "${updatedMarker}" ;; *" -s install "*) [ -e "${updatedMarker}" ] || exit 100 ;; esac`;
    await host.stub("apt-get", `${requireUpdate}\n${renderAptGetStub(host)}`);
    expect(host.run().code).toBe(0);
    expect((await host.calls()).filter((call) => call.endsWith("update"))).toHaveLength(1);
  });

  test("removes policy-rc.d and reports the error when the installation fails", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub(
      "apt-get",
      `[ -e "${host.policy}" ] || exit 99\necho "E: Could not resolve deb.debian.org"; exit 100`,
    );
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toContain("E: Could not resolve deb.debian.org");
    expect(output.trimEnd()).toMatch(
      /apt-get could not install .*Check the network connection of this host\.$/,
    );
    expect(existsSync(host.policy)).toBe(false);
  });

  test.each(["runtime", "test"])("exits and removes policy-rc.d on Ctrl-C during `%s`", async (mode) => {
    const host = await createFakeHost({ redis: false });
    const reached = join(host.directory, "reached");
    // `exec` lets SIGINT terminate the stub as it would terminate apt-get.
    await host.stub("apt-get", `case "$*" in *" -y install "*) touch "${reached}"; exec sleep 60 ;; esac`);
    const child = spawn("/bin/sh", [join(host.directory, "checkout/scripts/bootstrap.sh"), mode], {
      env: host.environment(),
      stdio: "ignore",
      detached: true,
    });
    const exited = new Promise<number | null>((resolve) => child.on("exit", resolve));
    await waitFor("the script to reach the point of the interruption", async () => existsSync(reached), {
      timeoutMs: 5_000,
    });
    expect(existsSync(host.policy)).toBe(true);
    // A terminal sends SIGINT to the entire foreground process group.
    process.kill(-child.pid!, "SIGINT");
    expect(await exited).not.toBe(0);
    expect(existsSync(host.policy)).toBe(false);
    expect((await host.calls()).filter((call) => call.includes("-y install"))).toHaveLength(1);
  });

  test("leaves an existing policy-rc.d unchanged", async () => {
    const host = await createFakeHost({ redis: false });
    const existingPolicy = "#!/bin/sh\nexit 0\n";
    await writeFile(host.policy, existingPolicy);
    await chmod(host.policy, 0o755);
    await host.stub("apt-get", renderAptGetStub(host));
    expect(host.run().code).toBe(0);
    expect(await readFile(host.policy, "utf8")).toBe(existingPolicy);
    // The existing policy allowed the service to start, so the script must stop it.
    expect(await host.calls()).toContain("systemctl disable --now redis-server");
  });

  test("leaves a previously installed redis-server and its services unchanged", async () => {
    const host = await createFakeHost({ redis: true });
    await rm(join(host.bin, "redis-sentinel"));
    await rm(join(host.bin, "redis-benchmark"));
    await writeFile(join(host.units, "redis-server.service"), "");
    await writeFile(join(host.units, "redis-sentinel.service"), "");
    await host.stub("apt-get", renderAptGetStub(host));
    expect(host.run().code).toBe(0);
    const calls = await host.calls();
    expect(calls.find((call) => call.includes("-y install"))).toMatch(
      /recommends redis-sentinel redis-tools$/,
    );
    expect(calls.filter((call) => call.startsWith("systemctl"))).toEqual([]);
  });
});

describe("a non-root user", () => {
  async function createNonRootHost(): Promise<FakeHost> {
    const host = await createFakeHost({ redis: false });
    await host.stub("id", "echo 1000");
    await host.stub("apt-get", renderAptGetStub(host));
    return host;
  }

  test("prints the installation command and changes nothing if sudo is missing", async () => {
    const host = await createNonRootHost();
    await rm(join(host.directory, "checkout/node_modules"), { recursive: true });
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toContain(
      "\n    sudo apt-get update && sudo apt-get install -y --no-install-recommends " +
        "redis-server redis-sentinel redis-tools && sudo systemctl disable --now redis-server redis-sentinel\n",
    );
    expect(await host.calls()).toEqual(["node --version", "id -u"]);
  });

  test("fails without installing if sudo requires a password", async () => {
    const host = await createNonRootHost();
    await host.stub("sudo", "exit 1");
    expect(host.run().code).toBe(1);
    expect(await host.calls()).toEqual(["node --version", "id -u", "sudo -n true"]);
  });

  test("announces and uses passwordless sudo", async () => {
    const host = await createNonRootHost();
    await host.stub("sudo", 'shift; exec "$@"');
    const { code, output } = host.run();
    expect(output).toContain("Installing with sudo apt-get: redis-server redis-sentinel redis-tools");
    expect(code).toBe(0);
    expect(existsSync(host.policy)).toBe(false);
  });
});

describe("other systems", () => {
  test("installs Redis with dnf as root", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("dnf", renderRedisInstallStub(host));
    expect(host.run().code).toBe(0);
    expect(await host.calls()).toContain("dnf install -y -q redis");
  });

  test("installs Redis with Homebrew as a non-root user, without sudo", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("id", "echo 501");
    await host.stub("sudo");
    await host.stub("brew", renderRedisInstallStub(host));
    const { code, output } = host.run();
    expect(output).toContain("Running: brew install redis");
    expect(code).toBe(0);
    expect((await host.calls()).filter((call) => call.startsWith("sudo"))).toEqual([]);
  });

  test("does not run Homebrew as root", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("brew", renderRedisInstallStub(host));
    expect(host.run().output).toMatch(/non-root user.*brew install redis/);
    expect((await host.calls()).filter((call) => call.startsWith("brew"))).toEqual([]);
  });

  test("accepts a missing redis-sentinel binary if apt-get is unavailable", async () => {
    const host = await createFakeHost({ redis: true });
    await rm(join(host.bin, "redis-sentinel"));
    expect(host.run()).toEqual({ code: 0, output: "" });
  });

  test("lists the missing binaries on a system without a known package manager", async () => {
    const host = await createFakeHost({ redis: false });
    const { code, output } = host.run();
    expect(code).toBe(1);
    expect(output).toMatch(/missing: redis-server redis-sentinel .*redis\.io/);
  });
});

describe("the Docker runtime", () => {
  const stubDocker = async (host: FakeHost) => {
    await host.stub("docker");
    await host.stub("docker-compose");
  };

  test("requires Docker and Compose but not Redis in `docker` mode", async () => {
    const host = await createFakeHost({ redis: false });
    await stubDocker(host);
    expect(host.run("docker")).toEqual({ code: 0, output: "" });
    expect(await host.calls()).toEqual(["node --version"]);
  });

  test("detects the Docker runtime from vedette.yaml or from the cluster's state", async () => {
    const host = await createFakeHost({ redis: false });
    await stubDocker(host);
    const checkout = join(host.directory, "checkout");
    await writeFile(join(checkout, "vedette.yaml"), "name: x\nruntime: docker\n");
    expect(host.run()).toEqual({ code: 0, output: "" });
    await rm(join(checkout, "vedette.yaml"));
    await mkdir(join(checkout, ".vedette/shop"), { recursive: true });
    await writeFile(join(checkout, ".vedette/shop/cluster.json"), '{\n  "runtime": "docker"\n}\n');
    expect(host.run()).toEqual({ code: 0, output: "" });
  });

  test("installs Docker and Compose from Debian without disabling the Docker service", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub(
      "apt-get",
      `case "$*" in *" -y install "*) for each in docker docker-compose; do cp "${host.bin}/systemctl" "${host.bin}/$each"; done ;; esac`,
    );
    await symlink(findOnPath("cp"), join(host.bin, "cp"));
    const { code, output } = host.run("docker");
    expect(output).toMatch(
      /these binaries, which are missing: docker docker-compose\. Installing with apt-get: docker\.io docker-compose/,
    );
    expect(code).toBe(0);
    expect((await host.calls()).filter((call) => call.startsWith("systemctl disable"))).toEqual([]);
    expect(existsSync(host.policy)).toBe(false);
  });

  test("fails and prints the installation command for Docker when not run as root", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("id", "echo 1000");
    await host.stub("apt-get");
    const { code, output } = host.run("docker");
    expect(output).toContain(
      "    sudo apt-get update && sudo apt-get install -y --no-install-recommends docker.io docker-compose",
    );
    expect(code).toBe(1);
  });
});

describe("test dependencies", () => {
  const listInstalledPackages = async (host: FakeHost) =>
    (await host.calls()).flatMap((call) => / -y install --no-install-recommends (.+)/.exec(call)?.[1] ?? []);

  test("installs only Redis and ShellCheck for the gate on a fresh host", async () => {
    const host = await createFakeHost({ redis: false });
    await host.stub("ps");
    await host.stub("apt-get", renderAptGetStub(host));
    expect(host.run("test", ...TEST_AREAS.gate.needs).code).toBe(0);
    expect(await listInstalledPackages(host)).toEqual([
      "redis-server redis-sentinel redis-tools",
      "shellcheck",
    ]);
  });

  test("names a package for every need of every area, and rejects an unknown need", async () => {
    const host = await createFakeHost({ redis: true });
    const needs = new Set(Object.values(TEST_AREAS).flatMap((area) => area.needs));
    const { code, output } = host.run("missing", ...needs);
    expect([code, output.trimEnd().split("\n").length], output).toEqual([0, needs.size]);
    expect(host.run("test", "nothing")).toEqual({
      code: 1,
      output: expect.stringContaining("unknown test dependency: nothing"),
    });
  });

  test("installs an S3 server and Docker without starting their services", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub(
      "apt-get",
      `case "$*" in *" -y install "*swift*) services='swift-proxy swift-object-auditor rsync' ;; *" -y install "*) services=docker ;; *) exit 0 ;; esac
for service in $services; do
  touch "${host.units}/$service.service"
  "${host.policy}" $service.service start; echo "policy $service $?" >>"${host.directory}/calls"
done`,
    );
    expect(host.run("test", "swift", "docker").code).toBe(0);
    expect(await listInstalledPackages(host)).toEqual([
      "swift-proxy swift-account swift-container swift-object",
      "docker.io iptables docker-compose",
    ]);
    expect((await host.calls()).filter((call) => /^policy|^systemctl/.test(call))).toEqual([
      "policy swift-proxy 101",
      "policy swift-object-auditor 101",
      "policy rsync 101",
      "systemctl disable --now swift-proxy",
      "systemctl disable --now rsync",
      "systemctl disable --now swift-object-auditor",
      "policy docker 101",
      "systemctl disable --now docker",
    ]);
  });

  test("installs the remaining packages if one is unavailable, and reports that one as missing", async () => {
    const host = await createFakeHost({ redis: true });
    const installStrace = `touch "${host.bin}/strace"; chmod 755 "${host.bin}/strace"`;
    await host.stub(
      "apt-get",
      `case "$*" in *chromium*) exit 100 ;; *" -y install "*) ${installStrace} ;; esac`,
    );
    expect(host.run("test", "chromium", "strace")).toEqual({
      code: 0,
      output: expect.stringContaining("could not install chromium"),
    });
    expect(host.run("missing", "chromium", "strace")).toEqual({ code: 0, output: "chromium\n" });
  });

  test("prints the installation command for a missing Python module when not run as root", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub("debians-python", "exit 1");
    await host.stub("apt-get");
    await host.stub("id", "echo 1000");
    expect(host.run("test", "python3-redis")).toEqual({
      code: 0,
      output: expect.stringMatching(
        /^[^\n]*sudo apt-get install -y --no-install-recommends python3-redis\n$/,
      ),
    });
  });

  test("installs Helm once from conda-forge, and names micromamba if that is missing", async () => {
    const host = await createFakeHost({ redis: true });
    expect(host.run("test", "helm")).toEqual({
      code: 0,
      output: expect.stringContaining("Install micromamba"),
    });
    expect(host.run("missing", "helm").output).toContain("kubernetes-helm");
    await host.stub("micromamba", MICROMAMBA_STUB);
    expect(host.run("test", "helm")).toEqual({
      code: 0,
      output: expect.stringContaining("Installing from conda-forge"),
    });
    for (const mode of ["test", "missing"]) expect(host.run(mode, "helm")).toEqual({ code: 0, output: "" });
  });
});

describe("monitoring and proxy dependencies", () => {
  const renderMonitoringAptStub = (host: FakeHost) => `
case "$*" in *" -y install "*) ;; *) exit 0 ;; esac
for service in prometheus.service prometheus-redis-exporter.service cron; do
  "${host.policy}" --quiet $service start; echo "policy $service $?" >>"${host.directory}/calls"
done`;

  test("installs Prometheus and the exporter without starting their services", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub("apt-get", renderMonitoringAptStub(host));
    const { code, output } = host.run("monitoring");
    expect(code).toBe(0);
    expect(output).toContain("prometheus prometheus-redis-exporter");
    const calls = await host.calls();
    expect(calls).toContain("policy prometheus.service 101");
    expect(calls).toContain("policy prometheus-redis-exporter.service 101");
    expect(calls).toContain("policy cron 0");
    expect(existsSync(host.policy)).toBe(false);
  });

  test("installs Alertmanager if it is configured", async () => {
    const host = await createFakeHost({ redis: true });
    for (const executable of ["prometheus", "redis_exporter"]) await host.stub(executable);
    await host.stub("apt-get");
    const file = join(host.directory, "checkout/vedette.yaml");
    const needed = expect.stringContaining("need prometheus-alertmanager.");
    for (const text of ["alertmanager: { webhook: 'http://x/' }", "alertmanager:\n    webhook: http://x/"]) {
      await writeFile(file, `monitoring:\n  ${text}\n`);
      expect(host.run("monitoring")).toMatchObject({ code: 0, output: needed });
    }
    for (const text of ["alertmanager: off", "# alertmanager:", "grafana: off"]) {
      await writeFile(file, `monitoring:\n  ${text}\n`);
      expect(host.run("monitoring")).toEqual({ code: 0, output: "" });
    }
  });

  test("installs nothing if monitoring is off or already installed", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub("apt-get");
    const file = join(host.directory, "checkout/vedette.yaml");
    await writeFile(file, "name: x\nmonitoring: off\n");
    expect(host.run("monitoring")).toEqual({ code: 0, output: "" });
    await rm(file);
    for (const executable of ["prometheus", "redis_exporter"]) await host.stub(executable);
    expect(host.run("monitoring")).toEqual({ code: 0, output: "" });
    expect(await host.calls()).toEqual([]);
  });

  test("installs HAProxy if a proxy is configured", async () => {
    const host = await createFakeHost({ redis: true });
    for (const executable of ["prometheus", "redis_exporter", "alertmanager"]) await host.stub(executable);
    await host.stub(
      "apt-get",
      `case "$*" in *" -y install "*) "${host.policy}" haproxy start; echo "policy haproxy $?" >>"${host.directory}/calls" ;; esac`,
    );
    const file = join(host.directory, "checkout/vedette.yaml");
    const needed = expect.stringContaining("The proxy needs haproxy. Installing");
    for (const text of ["name: x", "proxy: off", "# proxy: on"]) {
      await writeFile(file, `${text}\n`);
      expect(host.run("monitoring")).toEqual({ code: 0, output: "" });
    }
    for (const text of ["proxy: on", "proxy:\n  writePort: 7000", "proxy: { writePort: 7000 }"]) {
      await writeFile(file, `${text}\n`);
      expect(host.run("monitoring")).toMatchObject({ code: 0, output: needed });
    }
    expect(await host.calls()).toContain("policy haproxy 101");
    await host.stub("haproxy");
    expect(host.run("monitoring")).toEqual({ code: 0, output: "" });
  });

  test("continues without monitoring if it cannot be installed, and prints the installation command", async () => {
    const host = await createFakeHost({ redis: true });
    await host.stub("apt-get", "exit 100");
    expect(host.run("monitoring")).toMatchObject({
      code: 0,
      output: expect.stringContaining("The cluster will run without metrics and alerts."),
    });
    await host.stub("id", "echo 1000");
    const { code, output } = host.run("monitoring");
    expect(code).toBe(0);
    expect(output).toContain("sudo apt-get install -y --no-install-recommends prometheus");
  });
});
