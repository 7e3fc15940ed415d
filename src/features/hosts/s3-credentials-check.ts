import { createRefusalError, describeError, type VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, listAdvice, setting, shell, vedette } from "../../base/remedy.ts";
import type { S3Settings } from "../../config/s3-url.ts";
import { ENVIRONMENT_FILE } from "../../render/systemd/host-layout.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { openS3Store } from "../../data/store/open-store.ts";
import { isS3Rejection } from "../../data/store/s3/s3-errors.ts";
import type { Preflight } from "./preflight.ts";
import { isStandbyAfterDeployment } from "./standby-conversion.ts";

/** Why new S3 credentials did not pass their test. */
export interface S3CredentialsProblem {
  reason: string;
  /** True if they would replace those of hosts that already use S3. */
  isReplacing: boolean;
  /** True if the test included write access. */
  needsWrite: boolean;
  /** True if the bucket gave no verdict, for example because this workstation cannot reach it. */
  isUntested: boolean;
}

/**
 * Tests from this workstation the S3 credentials in `env`, if no host has them yet. Creates no object.
 *
 * They must list and write the bucket. Listing is enough for a cluster that is or becomes a standby. It is also enough for
 * a cluster's first credentials if it recovers another cluster or its file asks for no writes, as in a rehearsal.
 *
 * @returns null if the test passed or was not needed
 */
export async function findNewS3CredentialsProblem(
  { deployment: { topology, environment }, hosts }: Pick<Preflight, "deployment" | "hosts">,
  env: NodeJS.ProcessEnv,
  isRecovery: boolean,
): Promise<S3CredentialsProblem | null> {
  const { s3, schedule, pointInTime } = topology.backup;
  const isNew = hosts.every(({ facts }) => facts.contents[ENVIRONMENT_FILE] !== environment);
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (s3 === null || !accessKeyId || !isNew) return null;
  const isReplacing = hosts.some(({ deployed }) => deployed?.backup.s3 != null);
  const readsOnly =
    isRecovery || ((schedule === null || topology.usesDefault.backupSchedule) && !pointInTime);
  const needsWrite = (isReplacing || !readsOnly) && !(await isStandbyAfterDeployment(topology, hosts));
  if (!secretAccessKey)
    return { reason: "AWS_SECRET_ACCESS_KEY is not set", isReplacing, needsWrite, isUntested: false };
  try {
    const store = await openStoreFromWorkstation(s3, env);
    // The prefix keeps the listing of a large store to one request.
    await (needsWrite ? store.prepare(topology.name) : store.list("credentials-"));
    return null;
  } catch (error) {
    return { reason: describeError(error), isReplacing, needsWrite, isUntested: !isS3Rejection(error) };
  }
}

/** Opens the bucket with the keys in `env` as the hosts would, or without keys with this workstation's own AWS settings. */
export function openStoreFromWorkstation(
  s3: S3Settings,
  env: NodeJS.ProcessEnv,
  timeout: { requestTimeoutMs?: number } = {},
): Promise<BackupStore> {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = env;
  if (!accessKeyId || !secretAccessKey) return openS3Store(s3, timeout);
  // The hosts get only these variables, so this workstation's AWS profile must not take part.
  const settings = {
    ...s3,
    region: s3.region ?? (env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1"),
    endpoint: s3.endpoint ?? (env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || null),
  };
  return openS3Store(settings, { ...timeout, credentials: { accessKeyId, secretAccessKey } });
}

/** Returns true if a problem needs an answer in a terminal. Untested credentials that replace none cannot stop working backups. */
export function isBlockingS3Problem({ isReplacing, isUntested }: S3CredentialsProblem): boolean {
  return isReplacing || !isUntested;
}

/** Describes a problem for a warning or a confirmation prompt. */
export function describeS3CredentialsProblem({
  reason,
  needsWrite,
  isUntested,
}: S3CredentialsProblem): string {
  if (!isUntested) return `the new credentials failed their test: ${reason}`;
  const test = needsWrite ? vedette`backup` : vedette`backup list`;
  return `this workstation cannot test the new credentials: ${reason}; run ${formatAdvice(test)} afterward to test them on the hosts`;
}

/** Returns the refusal to deploy credentials that did not pass their test. */
export function createS3CredentialsRefusal({
  reason,
  isReplacing,
  needsWrite,
}: S3CredentialsProblem): VedetteError {
  const unset = shell`unset AWS_ACCESS_KEY_ID`;
  const override = "if only the hosts have access to it, run the command in a terminal without --yes";
  const access = needsWrite ? "write to" : "read";
  if (isReplacing)
    return createRefusalError(
      `replacing the hosts' S3 credentials with the AWS_* variables of this shell: ${reason}`,
      advise`run ${unset} to keep the hosts' credentials, or set credentials that can ${access} the bucket; ${override}`,
    );
  const writers = listAdvice([setting("backup.schedule"), setting("backup.pointInTime")]);
  const rehearsal = needsWrite ? advise`; for a rehearsal with read-only credentials, remove ${writers}` : "";
  return createRefusalError(
    `storing the AWS_* variables of this shell on the hosts: ${reason}`,
    advise`run ${unset} to use the hosts' IAM role, or set credentials that can ${access} the bucket; ${override}${rehearsal}`,
  );
}
