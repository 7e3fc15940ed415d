import {
  buildObjectMetadata,
  getUsersSecretKey,
  getUsersSecretName,
} from "../../render/kubernetes/object-helpers.ts";
import type { KubectlOperation } from "../../runtimes/kubernetes/kubectl.ts";
import { readSecretData } from "../../runtimes/kubernetes/kubernetes-secrets.ts";
import { encryptPart, type ClusterCredentials } from "../../data/catalog/credentials-format.ts";
import {
  createOtherCredentialsError,
  describeChangedPassword,
  planCredentials,
} from "../credentials/plan-credentials.ts";
import { ENCRYPTED_CA_KEYS } from "../../data/catalog/save-credentials.ts";

type Operation = Pick<KubectlOperation, "topology" | "find" | "apply" | "run">;

/**
 * Compares the cluster's Secrets with saved credentials, and changes nothing. A Secret that the operator supplies is never
 * written.
 *
 * @returns the warnings, and a function that creates the Secrets which `up` would otherwise generate
 * @throws {VedetteError} if a generated Secret has other credentials
 */
export async function prepareCredentialSecrets(
  operation: Operation,
  credentials: ClusterCredentials,
): Promise<{ warnings: string[]; createSecrets: () => Promise<void> }> {
  const { topology } = operation;
  const { passwords, additionalPasswords, ca, warnings } = planCredentials(topology, credentials);
  const differs = async (secret: string, key: string, value: string) =>
    ((await readSecretData(operation, secret))?.[key] ?? value).trim() !== value.trim();
  const users = passwords.map(({ name, password }) => ({
    name,
    password,
    secret: getUsersSecretName(topology),
    key: getUsersSecretKey(topology, name),
  }));
  const generatesPasswords = topology.kubernetes.usersSecret === null;
  const supplied = [
    ...(generatesPasswords ? [] : users),
    ...additionalPasswords.flatMap(({ user: { name, secret }, password }) =>
      secret === null ? [] : [{ name, password, secret, key: "password" }],
    ),
  ];
  for (const { name, password, secret, key } of supplied)
    if (await differs(secret, key, password))
      warnings.push(describeChangedPassword(name, `the Secret ${secret}`));
  if (credentials.passwords.previous !== null)
    warnings.push(
      "a password rotation was in progress, but this cluster accepts only the application's new password",
    );

  const buildSecret = (suffix: string, stringData: Record<string, string>) => ({
    apiVersion: "v1",
    kind: "Secret",
    metadata: buildObjectMetadata(topology, suffix),
    stringData,
  });
  const secrets = [
    ...(generatesPasswords && users.length > 0
      ? [buildSecret("users", Object.fromEntries(users.map(({ key, password }) => [key, password])))]
      : []),
    ...(ca === null ? [] : [buildSecret("ca", { "tls.crt": ca.cert, "tls.key": ca.key })]),
  ];
  // A certificate from another CA would stay in use, even without that CA's Secret.
  const expected = [...secrets, ...(ca === null ? [] : [buildSecret("tls", { "ca.crt": ca.cert })])];
  const places: string[] = [];
  for (const { metadata, stringData } of expected)
    for (const [key, value] of Object.entries(stringData))
      if (await differs(metadata.name ?? "", key, value)) places.push(`the Secret ${metadata.name}`);
  if (places.length > 0) throw createOtherCredentialsError(topology, places);
  return {
    warnings,
    createSecrets: async () => void (secrets.length > 0 && (await operation.apply(secrets))),
  };
}

/**
 * Adds the generated CA to the TLS Secret, encrypted for the recipients of the backups. The supervisor can then save it,
 * although no pod has the CA key.
 */
export async function publishEncryptedCa(operation: Operation): Promise<void> {
  const { topology } = operation;
  const { recipients } = topology.backup;
  const secret = topology.security.tls?.secret;
  if (secret?.from !== "vedette up" || recipients.length === 0) return;
  const ca = await readSecretData(operation, buildObjectMetadata(topology, "ca").name ?? "");
  const [cert, key] = [ca?.["tls.crt"], ca?.["tls.key"]];
  if (cert === undefined || key === undefined) return;
  // Always replace it, because the CA may have changed, and an age file cannot be compared.
  const stringData = {
    [ENCRYPTED_CA_KEYS.ca]: await encryptPart({ cert, key }, recipients),
    [ENCRYPTED_CA_KEYS.recipients]: recipients.join(),
  };
  await operation.run(["patch", "secret", secret.name, "--type=merge", "-p", JSON.stringify({ stringData })]);
}
