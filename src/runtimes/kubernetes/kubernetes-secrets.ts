import type { Secret, Service } from "kubernetes-types/core/v1.d.ts";
import {
  parseCertificateInfo,
  isRenewalDue,
  findHostsMissingFromCertificate,
  type PemKeyPair,
} from "../../certificates/pem.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, setting, shell } from "../../base/remedy.ts";
import {
  listPasswordSecretKeys,
  buildObjectMetadata,
  getGeneratedConsoleSecretName,
  getUsersSecretKey,
  getUsersSecretName,
  type KubernetesObject,
} from "../../render/kubernetes/object-helpers.ts";
import { generatePassword } from "../control-plane/secrets/password-source.ts";
import type { KubectlOperation } from "./kubectl.ts";

/**
 * The certificate validity, in ms. It is ten years because the pods have no CA key: only `vedette up` can
 * renew the certificate, and operators may not run it every year.
 */
const CERTIFICATE_VALIDITY_MS = 3650 * 86_400_000;

const TLS_SECRET_KEYS = ["ca.crt", "tls.crt", "tls.key"] as const;

/**
 * Ensures that the TLS Secret holds a valid certificate for all nodes. Issues one if it is missing, lacks an
 * address or expires soon. The Services are applied first, because clients verify their addresses, which are
 * assigned on creation.
 *
 * @param objects all of the cluster's objects
 */
export async function ensureTlsSecret(
  operation: KubectlOperation,
  objects: readonly KubernetesObject[],
): Promise<void> {
  const { topology, action } = operation;
  const { secret: tlsSecret } = topology.security.tls ?? {};
  if (tlsSecret === undefined) return;
  const existing = await readSecretData(operation, tlsSecret.name);
  if (tlsSecret.from === "user") {
    const missing = TLS_SECRET_KEYS.filter((part) => existing?.[part] === undefined);
    if (missing.length === 0) return;
    throw new VedetteError(`${action}: the Secret ${tlsSecret.name} is missing ${missing.join(", ")}`, {
      next: advise`create the Secret with cert-manager (see docs/guides/kubernetes.md), or remove ${setting("kubernetes.tlsSecret")} to use a generated certificate`,
    });
  }
  const services = objects.filter(({ kind }) => kind === "Service");
  await operation.apply(services);
  const names = services.flatMap((each) => each.metadata.name ?? []);
  const output = await operation.run(["get", "service", "-o", "json", ...names]);
  const hosts = listServiceHosts((JSON.parse(output) as { items: Service[] }).items);
  const [now, cert] = [Date.now(), existing?.["tls.crt"]];
  if (cert !== undefined && isCertificateUsable(cert, hosts, now)) return;
  const { issueCertificate, createCertificateAuthority } =
    await import("../../certificates/certificate-authority.ts");
  const caMetadata = buildObjectMetadata(topology, "ca");
  const existingCa = await readSecretData(operation, caMetadata.name ?? "");
  const validity = { notBefore: now, notAfter: now + CERTIFICATE_VALIDITY_MS };
  const ca: PemKeyPair =
    existingCa?.["tls.crt"] !== undefined && existingCa["tls.key"] !== undefined
      ? { cert: existingCa["tls.crt"], key: existingCa["tls.key"] }
      : await createCertificateAuthority({ name: `${topology.name} CA`, ...validity });
  const issued = await issueCertificate(ca, { name: topology.name, hosts, ...validity });
  const buildSecret = (meta: Secret["metadata"], stringData: Record<string, string>) =>
    ({ apiVersion: "v1", kind: "Secret", metadata: meta, stringData }) as KubernetesObject;
  await operation.apply([
    buildSecret(caMetadata, { "tls.crt": ca.cert, "tls.key": ca.key }),
    buildSecret(buildObjectMetadata(topology, "tls"), {
      "ca.crt": ca.cert,
      "tls.crt": issued.cert,
      "tls.key": issued.key,
    }),
  ]);
}

/** Returns a Secret's decoded values, or null if the Secret does not exist. */
export async function readSecretData(
  operation: Pick<KubectlOperation, "find">,
  name: string,
): Promise<Partial<Record<string, string>> | null> {
  const secret = (await operation.find("secret", name)) as Secret | null;
  if (secret === null) return null;
  return Object.fromEntries(
    Object.entries(secret.data ?? {}).map(([key, value]) => [
      key,
      Buffer.from(value, "base64").toString("utf8"),
    ]),
  );
}

/** Returns the in-cluster DNS names and the IP address of each Service, plus localhost. */
function listServiceHosts(services: readonly Service[]): string[] {
  const serviceHosts = services.flatMap(({ metadata: { name = "", namespace = "" } = {}, spec }) => {
    const address = spec?.clusterIP;
    const dnsNames = [name, `${name}.${namespace}`, `${name}.${namespace}.svc`];
    return [...dnsNames, ...(address === undefined || address === "None" ? [] : [address])];
  });
  return ["localhost", "127.0.0.1", ...serviceHosts];
}

function isCertificateUsable(cert: string, hosts: readonly string[], now: number): boolean {
  const facts = parseCertificateInfo(cert);
  return !isRenewalDue(facts.notAfter, now) && findHostsMissingFromCertificate(facts, hosts).length === 0;
}

/**
 * Creates the password Secret on the first deployment. An existing or user-provided Secret is only checked
 * for missing keys.
 */
export async function ensureUsersSecret(operation: KubectlOperation): Promise<void> {
  const { topology, action } = operation;
  const secret = getUsersSecretName(topology);
  const outputFormat = `go-template=there {{range $key, $value := .data}}{{$key}} {{end}}`;
  const found = await operation.run(["get", "secret", secret, "--ignore-not-found", "-o", outputFormat]);
  const keys = listPasswordSecretKeys(topology).map((key) => getUsersSecretKey(topology, key));
  // Pods mount the Secret even without authentication, so it may exist with no keys.
  if (["", "there"].includes(found.trim()) && topology.kubernetes.usersSecret === null) {
    const stringData = Object.fromEntries(keys.map((name) => [name, generatePassword()]));
    const newSecret = {
      apiVersion: "v1",
      kind: "Secret",
      metadata: buildObjectMetadata(topology, "users"),
      stringData,
    };
    return operation.apply([newSecret]);
  }
  const missing = keys.filter((key) => !found.split(" ").includes(key));
  if (missing.length > 0)
    throw new VedetteError(`${action}: the Secret ${secret} has no password for ${missing.join(", ")}`, {
      next: advise`create the Secret with a password for each of ${keys.join(", ")}: ${shell`kubectl create secret generic ${secret} ${keys.map((key) => `--from-file=${key}`)}`}`,
    });
}

/** Creates the Secret with the password of the console's Service, unless it exists or is not needed. */
export async function ensureConsoleSecret(operation: KubectlOperation): Promise<void> {
  const name = getGeneratedConsoleSecretName(operation.topology);
  if (name === null || (await readSecretData(operation, name))?.["password"] !== undefined) return;
  const metadata = buildObjectMetadata(operation.topology, "console");
  const secret = { apiVersion: "v1", kind: "Secret", metadata, stringData: { password: generatePassword() } };
  await operation.apply([secret]);
}
