import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pollUntil } from "../src/base/clock.ts";
import { findOnPath } from "../src/runtimes/control-plane/processes/binaries.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import type { BenchContext } from "./cleanup-stack.ts";

export const BUCKET = "backups";

/** Starts MinIO with one bucket, puts its credentials in the environment, and returns its endpoint. Returns null if it is not installed. */
export async function startMinio(bench: BenchContext): Promise<string | null> {
  const { cleanup } = bench;
  const minio = findOnPath("minio", process.env);
  if (minio === null) {
    bench.reportFailure("this benchmark needs minio on the PATH");
    return null;
  }
  const dir = cleanup.createTempDir();
  mkdirSync(join(dir, BUCKET));
  const ports = await reservePorts(1, Date.now());
  const [user, password] = ["benchmark", crypto.randomUUID()];
  Object.assign(process.env, {
    AWS_ACCESS_KEY_ID: user,
    AWS_SECRET_ACCESS_KEY: password,
    AWS_EC2_METADATA_DISABLED: "true",
  });
  const env = {
    ...process.env,
    MINIO_ROOT_USER: user,
    MINIO_ROOT_PASSWORD: password,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
  };
  const server = spawn(minio, ["server", "--quiet", "--address", `127.0.0.1:${ports.first}`, dir], {
    env,
    stdio: "ignore",
  });
  cleanup.defer(async () => (server.kill("SIGKILL"), ports.release()));
  const endpoint = `http://127.0.0.1:${ports.first}`;
  const isReady = () =>
    fetch(`${endpoint}/minio/health/cluster`).then(
      ({ ok }) => ok,
      () => false,
    );
  await pollUntil(isReady, { timeoutMs: 30_000, intervalMs: 100 });
  return endpoint;
}
