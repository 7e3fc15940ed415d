import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { renderGuideDriver } from "./client-guides.ts";
import { ExampleClient, type CommandLine } from "./example-client.ts";
import { renderGoDriver, renderJavaDriver } from "./compiled-drivers.ts";
import { LISTENER_DRIVERS } from "./listener-drivers.ts";

/** The files to write to a directory, and a command to run there afterward. */
interface BuildStep {
  files?: Record<string, string>;
  command?: CommandLine;
}

/** How to install a client library and run its example. `build` and `run` use a subdirectory of the installation. */
export interface ClientLibrary {
  /** The value for `connect-info --client`. The example writes the keys `<name>:<number>`. */
  name: string;
  /** Null for redis-cli, which is installed with Redis. */
  version: string | null;
  install: BuildStep;
  build: (example: string) => BuildStep;
  run: CommandLine;
}

export const WRITE_INTERVAL_MS = 10;
/** redis-cli starts two processes per write. */
const CLI_WRITE_INTERVAL_MS = 100;
/** Reduces the CPU time of a short-lived JVM. */
const JVM_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
const STEP_TIMEOUT_MS = 600_000;

/** The output of a missing toolchain, or of npm, pip, Go or Maven when the registry is unreachable. */
const UNAVAILABLE_PATTERN =
  /spawn \S+ ENOENT|No module named pip|requires [Gg]o |ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ETIMEDOUT|connection broken by|dial tcp|Could not transfer artifact/;

/** The tested libraries. After changing a version, update the list in docs/guides/clients.md. */
export const CLIENT_LIBRARIES: readonly ClientLibrary[] = [
  defineNpmLibrary("ioredis", "ioredis", "6.2.0"),
  defineNpmLibrary("node-redis", "redis", "6.4.0"),
  defineRedisPy("8.1.0"),
  defineGoRedis("9.22.0"),
  defineMavenLibrary(
    "jedis",
    "redis.clients:jedis:7.5.3",
    'Redis.withRetry(() -> Redis.REDIS.set(key, "1"))',
    LISTENER_DRIVERS.jedis,
  ),
  defineMavenLibrary(
    "lettuce",
    "io.lettuce:lettuce-core:7.7.0.RELEASE",
    'Redis.withRetry(redis -> redis.set(key, "1"))',
    LISTENER_DRIVERS.lettuce,
  ),
  {
    name: "cli",
    version: null,
    install: {},
    build: (example) => ({
      files: { "main.sh": `${example}\n${renderGuideDriver("cli", "cli:", CLI_WRITE_INTERVAL_MS)}` },
    }),
    run: ["sh", "main.sh"],
  },
];

/** The client libraries that are installed in a directory. */
export interface LibraryInstallation {
  dir: string;
  libraries: ClientLibrary[];
  /** Maps the name of each library that is not installed to the reason. */
  skipped: Map<string, string>;
}

/**
 * Installs each library into `dir` with its package manager, which uses the user's registry settings and cache.
 * @throws if an installation fails for a reason other than a missing toolchain or an unreachable registry
 */
export async function installClientLibraries(dir: string): Promise<LibraryInstallation> {
  const installation: LibraryInstallation = { dir, libraries: [], skipped: new Map() };
  for (const library of CLIENT_LIBRARIES) {
    try {
      await runBuildStep(library.install, join(dir, library.name));
      installation.libraries.push(library);
    } catch (error) {
      const reason = UNAVAILABLE_PATTERN.exec(String(error))?.[0];
      if (reason === undefined) throw error;
      installation.skipped.set(library.name, `the toolchain or registry is unavailable (${reason})`);
    }
  }
  return installation;
}

/**
 * Builds an unchanged example with its driver, starts it, and waits for its first writes.
 * @param installDir the directory that was passed to `installClientLibraries`
 */
export async function startExample(
  installDir: string,
  library: ClientLibrary,
  example: string,
  env: Record<string, string>,
): Promise<ExampleClient> {
  const client = await spawnExample(installDir, library, example, env);
  try {
    await client.waitForWrites(5);
    return client;
  } catch (error) {
    await client.stop();
    throw error;
  }
}

/** Builds and starts an example like `startExample`, but does not wait for it. */
export async function spawnExample(
  installDir: string,
  library: ClientLibrary,
  example: string,
  env: Record<string, string>,
): Promise<ExampleClient> {
  const dir = mkdtempSync(join(installDir, library.name, "example-"));
  await runBuildStep(library.build(example), dir);
  return ExampleClient.spawn(library.name, library.run, dir, env);
}

/** Returns the command that installs npm packages into the working directory. */
export function formatNpmInstall(...packages: string[]): CommandLine {
  const options = ["--prefix=.", "--ignore-scripts", "--no-audit", "--prefer-offline", "--fetch-retries=0"];
  return ["npm", "install", ...options, ...packages];
}

/** Writes the step's files to `dir`, and runs its command there. */
export async function runBuildStep({ files = {}, command }: BuildStep, dir: string): Promise<void> {
  mkdirSync(dir, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  if (command === undefined) return;
  const [program, ...args] = command;
  await new Promise<void>((resolve, reject) => {
    // The error's message includes stderr, but Maven reports errors on stdout.
    execFile(program, args, { cwd: dir, timeout: STEP_TIMEOUT_MS }, (error, stdout) =>
      error === null ? resolve() : reject(new Error(`${error.message}\n${stdout}`, { cause: error })),
    );
  });
}

function defineNpmLibrary(
  name: "ioredis" | "node-redis",
  packageName: string,
  version: string,
): ClientLibrary {
  return {
    name,
    version,
    install: { command: formatNpmInstall(`${packageName}@${version}`) },
    build: (example) => ({
      files: {
        "main.mjs": `${example}\n${LISTENER_DRIVERS[name]}\n${renderGuideDriver(name, `${name}:`, WRITE_INTERVAL_MS)}`,
      },
    }),
    run: [process.execPath, "main.mjs"],
  };
}

function defineRedisPy(version: string): ClientLibrary {
  return {
    name: "redis-py",
    version,
    install: {
      command: ["python3", "-m", "pip", "install", "--retries=1", "--target=lib", `redis==${version}`],
    },
    build: (example) => ({
      files: {
        "main.py": `${example}\n${LISTENER_DRIVERS["redis-py"]}\n${renderGuideDriver("redis-py", "redis-py:", WRITE_INTERVAL_MS)}`,
      },
    }),
    run: ["env", "PYTHONPATH=../lib", "python3", "main.py"],
  };
}

function defineGoRedis(version: string): ClientLibrary {
  const path = "github.com/redis/go-redis/v9";
  return {
    name: "go-redis",
    version,
    install: {
      files: { "go.mod": `module example\n\ngo 1.24\n\nrequire ${path} v${version}\n` },
      // Also compiles the library, which is too slow to do while a cluster is waiting.
      command: ["go", "build", "-mod=mod", path],
    },
    build: (example) => ({
      files: { "redis.go": example, "main.go": renderGoDriver("go-redis:", WRITE_INTERVAL_MS) },
      command: ["go", "build", "-mod=mod", "-ldflags=-s", "-o", "main", "."],
    }),
    run: ["./main"],
  };
}

function defineMavenLibrary(name: string, coordinates: string, write: string, read: string): ClientLibrary {
  const [group = "", artifact = "", version = ""] = coordinates.split(":");
  const pom = `<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>example</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version></dependency>
  </dependencies>
</project>`;
  const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";
  return {
    name,
    version: version.replace(".RELEASE", ""),
    install: {
      files: { "pom.xml": pom },
      command: ["mvn", "--batch-mode", "--quiet", "--update-snapshots", goal, "-DoutputDirectory=lib"],
    },
    build: (example) => ({
      files: {
        "Redis.java": example,
        "Main.java": renderJavaDriver(write, read, `${name}:`, WRITE_INTERVAL_MS),
      },
      command: [
        "javac",
        ...JVM_OPTIONS.map((option) => `-J${option}`),
        "-cp",
        "../lib/*",
        "Redis.java",
        "Main.java",
      ],
    }),
    run: ["java", ...JVM_OPTIONS, "-cp", ".:../lib/*", "Main"],
  };
}
