import { expect, vi } from "vitest";
import { VedetteError } from "../../../src/base/errors.ts";
import type { S3Settings } from "../../../src/config/s3-url.ts";

export const TEST_BUCKET = "vedette-backups";
/** Options for a backup store's `create`, with a signal that is never aborted. */
export const BACKUP_CREATE_OPTIONS = { cluster: "shop", signal: new AbortController().signal };

/** Returns S3 settings for tests. The default endpoint refuses connections. */
export const createS3Settings = (overrides: Partial<S3Settings> = {}): S3Settings => ({
  bucket: TEST_BUCKET,
  prefix: "redis/shop",
  endpoint: "http://127.0.0.1:1",
  region: null,
  pathStyle: true,
  ...overrides,
});

/**
 * Sets test AWS credentials in the environment, and disables the host's AWS profiles, configuration and
 * instance metadata lookup.
 */
export function stubAwsCredentials(): void {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "vedette:tester");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "vedette-secret");
  for (const name of "SESSION_TOKEN PROFILE REGION DEFAULT_REGION ENDPOINT_URL ENDPOINT_URL_S3".split(" "))
    vi.stubEnv(`AWS_${name}`, undefined);
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", "/nonexistent");
  vi.stubEnv("AWS_CONFIG_FILE", "/nonexistent");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
}

/** Asserts that the promise rejects with a `VedetteError`, and returns the error. */
export async function expectVedetteError(promise: Promise<unknown>): Promise<VedetteError> {
  const error: unknown = await promise.then(
    () => null,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(VedetteError);
  return error as VedetteError;
}
