import { createRefusalError, describeError, type VedetteError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import { openS3Store } from "../backup/store/open-store.ts";
import type { Preflight } from "./preflight.ts";

/**
 * Tests from this workstation whether the S3 credentials in `env` can list and write the bucket, if they would replace
 * those of hosts that already use S3. Creates no object.
 *
 * @returns why the test failed, or null if it passed or was not needed
 */
export async function findNewS3CredentialsProblem(
  { deployment: { topology, environment }, hosts }: Pick<Preflight, "deployment" | "hosts">,
  env: NodeJS.ProcessEnv,
): Promise<string | null> {
  const { s3 } = topology.backup;
  const isNew = hosts.every(({ facts }) => facts.contents[ENVIRONMENT_FILE] !== environment);
  const isReplacing = hosts.some(({ deployed }) => deployed?.backup.s3 != null);
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (s3 === null || !accessKeyId || !isNew || !isReplacing) return null;
  if (!secretAccessKey) return "AWS_SECRET_ACCESS_KEY is not set";
  // The hosts get only these variables, so this workstation's AWS profile must not take part.
  const settings = {
    ...s3,
    region: s3.region ?? (env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1"),
    endpoint: s3.endpoint ?? (env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || null),
  };
  try {
    await (
      await openS3Store(settings, { credentials: { accessKeyId, secretAccessKey } })
    ).prepare(topology.name);
    return null;
  } catch (error) {
    return describeError(error);
  }
}

/** Returns the refusal to deploy credentials that failed their test. */
export function createS3CredentialsRefusal(problem: string): VedetteError {
  return createRefusalError(
    `replacing the hosts' S3 credentials with the AWS_* variables of this shell: ${problem}`,
    advise`run ${shell`unset AWS_ACCESS_KEY_ID`} to keep the hosts' credentials, or set credentials that can write to the bucket; if only the hosts have access to it, run the command in a terminal without --yes`,
  );
}
