import {
  AbortMultipartUploadCommand,
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  NoSuchBucket,
  PutBucketVersioningCommand,
  S3Client,
  type MultipartUpload,
} from "@aws-sdk/client-s3";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { pollUntil } from "../../../src/base/clock.ts";
import { reserveTestPorts } from "../live-cluster.ts";
import { waitFor, WaitTimeoutError } from "../wait-timeout.ts";

// Runs OpenStack Swift with its S3 API for tests. It is the only S3 server that Debian packages.

const STORES = ["account", "container", "object"] as const;
const SERVERS = ["proxy", ...STORES] as const;
/**
 * The maximum number of objects in one bucket listing. S3 uses 1000, but storing that many objects would take
 * 30 s.
 */
export const SWIFT_PAGE_SIZE = 50;
const STARTUP_TIMEOUT_MS = 60_000;
/** Debian's system Python, which has the Swift modules. A different Python may come first on PATH. */
const PYTHON = "/usr/bin/python3";

/** A running Swift server: its S3 endpoint, credentials and bucket operations. */
export interface SwiftServer {
  endpoint: string;
  accessKey: string;
  secretKey: string;
  createBucket(name: string): Promise<void>;
  enableVersioning(name: string): Promise<void>;
  /** Deletes the bucket with all its objects and incomplete uploads. */
  deleteBucket(name: string): Promise<void>;
  /** Returns the keys of the bucket's incomplete multipart uploads. */
  listIncompleteUploads(bucket: string): Promise<string[]>;
  stop(): Promise<void>;
}

function isInstalled(): boolean {
  return SERVERS.every((server) => existsSync(`/usr/bin/swift-${server}-server`));
}

/**
 * Starts a Swift server on free ports of 127.0.0.1. Its files are in a temporary directory that `stop`
 * deletes.
 */
export async function startSwift(): Promise<SwiftServer> {
  if (!isInstalled()) throw new Error("Swift is not installed: run make test-all AREA=backup");
  const dir = createDataDirectory();
  const basePort = await reserveTestPorts(SERVERS.length);
  for (const [index, server] of SERVERS.entries()) {
    writeFileSync(join(dir, `${server}.conf`), renderServerConfig(dir, server, basePort + index));
  }
  writeRings(dir, basePort + 1);
  const children = SERVERS.map((server) => spawnServer(dir, server));
  const stop = async () => {
    await Promise.all(children.map(stopProcess));
    rmSync(dir, { recursive: true, force: true });
  };
  // allow-poll: a timeout must stop the servers before it fails the test
  if (!(await pollUntil(() => areAllServersHealthy(basePort), { timeoutMs: STARTUP_TIMEOUT_MS }))) {
    const logs = SERVERS.map((server) => `${server}: ${readFileSync(join(dir, `${server}.log`), "utf8")}`);
    await stop();
    throw new WaitTimeoutError(`Swift did not start:\n${logs.join("\n")}`);
  }
  return createServerHandle(`http://127.0.0.1:${basePort}`, stop);
}

/**
 * Creates a temporary directory on a file system with extended attributes, which Swift needs to store object
 * metadata.
 */
function createDataDirectory(): string {
  for (const parent of [tmpdir(), "/var/tmp"]) {
    const dir = mkdtempSync(join(parent, "vedette-swift-"));
    mkdirSync(join(dir, "data/d1"), { recursive: true });
    try {
      runPython(`import os, sys; os.setxattr(sys.argv[1], b"user.vedette", b"x")`, dir);
      return dir;
    } catch {
      rmSync(dir, { recursive: true });
    }
  }
  throw new Error(`Swift needs extended attributes, and neither ${tmpdir()} nor /var/tmp supports them`);
}

function runPython(script: string, ...args: string[]): void {
  execFileSync(PYTHON, ["-c", script, ...args], { stdio: "pipe" });
}

/**
 * Writes the account, container and object rings, each with one device on one server. Replaces nine runs of
 * `swift-ring-builder`.
 */
function writeRings(dir: string, basePort: number): void {
  const script = `
import sys
from swift.common.ring import RingBuilder
for at, name in enumerate(["account", "container", "object"]):
    builder = RingBuilder(4, 1, 0)
    builder.add_dev({"region": 1, "zone": 1, "ip": "127.0.0.1", "port": int(sys.argv[2]) + at, "device": "d1", "weight": 1})
    builder.rebalance()
    builder.get_ring().save(f"{sys.argv[1]}/{name}.ring.gz")`;
  runPython(script, dir, String(basePort));
}

function renderServerConfig(dir: string, server: (typeof SERVERS)[number], port: number): string {
  const common = `[DEFAULT]
bind_ip = 127.0.0.1
bind_port = ${port}
workers = 0
user = ${userInfo().username}
swift_dir = ${dir}
devices = ${join(dir, "data")}
mount_check = false
fallocate_reserve = 0
log_level = WARNING
# After a timeout, a listing would lack the object until an updater runs.
container_update_timeout = 60
conn_timeout = 60
node_timeout = 60
[filter:healthcheck]
use = egg:swift#healthcheck
`;
  return common + (server === "proxy" ? PROXY_CONFIG : STORE_CONFIG.replaceAll("SERVER", server));
}

const STORE_CONFIG = `[pipeline:main]
pipeline = healthcheck SERVER-server
[app:SERVER-server]
use = egg:swift#SERVER
`;

// tempauth requires a cache to be configured, but works if the cache is unreachable.
const PROXY_CONFIG = `[pipeline:main]
pipeline = catch_errors gatekeeper healthcheck cache s3api tempauth bulk slo versioned_writes symlink proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
[filter:catch_errors]
use = egg:swift#catch_errors
[filter:gatekeeper]
use = egg:swift#gatekeeper
[filter:cache]
use = egg:swift#memcache
memcache_servers = 127.0.0.1:1
[filter:s3api]
use = egg:swift#s3api
max_bucket_listing = ${SWIFT_PAGE_SIZE}
[filter:tempauth]
use = egg:swift#tempauth
user_vedette_tester = vedette-secret .admin
[filter:bulk]
use = egg:swift#bulk
[filter:slo]
use = egg:swift#slo
[filter:versioned_writes]
use = egg:swift#versioned_writes
allow_object_versioning = true
[filter:symlink]
use = egg:swift#symlink
`;

/**
 * A Python wrapper that calls prctl(PR_SET_PDEATHSIG) and executes its arguments, so that a killed test run
 * leaves no servers behind.
 */
const EXIT_WITH_PARENT_SCRIPT = `
import ctypes, os, sys
ctypes.CDLL(None).prctl(1, 9)
os.execv(sys.argv[1], sys.argv[1:])`;

function spawnServer(dir: string, server: string): ChildProcess {
  const log = openSync(join(dir, `${server}.log`), "a");
  const args = [`/usr/bin/swift-${server}-server`, join(dir, `${server}.conf`), "--verbose"];
  return spawn(PYTHON, ["-c", EXIT_WITH_PARENT_SCRIPT, PYTHON, ...args], { stdio: ["ignore", log, log] });
}

async function stopProcess(child: ChildProcess): Promise<void> {
  const hasExited = async () => child.exitCode !== null || child.signalCode !== null;
  child.kill("SIGTERM");
  // allow-poll: a process that does not stop in time is killed
  if (await pollUntil(hasExited, { timeoutMs: 10_000 })) return;
  child.kill("SIGKILL");
  await waitFor("the killed Swift process to exit", hasExited, { timeoutMs: 10_000 });
}

async function areAllServersHealthy(basePort: number): Promise<boolean> {
  const checks = SERVERS.map(async (_, index) => {
    const { ok } = await fetch(`http://127.0.0.1:${basePort + index}/healthcheck`);
    return ok;
  });
  return (await Promise.allSettled(checks)).every((result) => result.status === "fulfilled" && result.value);
}

function createServerHandle(endpoint: string, stop: () => Promise<void>): SwiftServer {
  const [accessKey, secretKey] = ["vedette:tester", "vedette-secret"];
  const client = new S3Client({
    endpoint,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId: accessKey, secretAccessKey: secretKey },
    requestChecksumCalculation: "WHEN_REQUIRED",
  });
  return {
    endpoint,
    accessKey,
    secretKey,
    async createBucket(name) {
      await client.send(new CreateBucketCommand({ Bucket: name }));
    },
    async enableVersioning(name) {
      const VersioningConfiguration = { Status: "Enabled" } as const;
      await client.send(new PutBucketVersioningCommand({ Bucket: name, VersioningConfiguration }));
    },
    async deleteBucket(name) {
      try {
        await deleteBucket(client, name);
      } catch (error) {
        if (!(error instanceof NoSuchBucket)) throw error;
      }
    },
    async listIncompleteUploads(bucket) {
      return (await listMultipartUploads(client, bucket)).map(({ Key }) => Key ?? "");
    },
    async stop() {
      client.destroy();
      await stop();
    },
  };
}

async function listMultipartUploads(client: S3Client, Bucket: string): Promise<MultipartUpload[]> {
  return (await client.send(new ListMultipartUploadsCommand({ Bucket }))).Uploads ?? [];
}

async function deleteBucket(client: S3Client, Bucket: string): Promise<void> {
  for (const { Key, UploadId } of await listMultipartUploads(client, Bucket))
    await client.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId }));
  for (;;) {
    const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
    if (Contents.length === 0) break;
    await Promise.all(Contents.map(({ Key }) => client.send(new DeleteObjectCommand({ Bucket, Key }))));
  }
  await client.send(new DeleteBucketCommand({ Bucket }));
}
