import type { Secret, Service } from "kubernetes-types/core/v1.d.ts";
import {
  parseCertificateInfo,
  isRenewalDue,
  findUncoveredHosts,
  type PemKeyPair,
} from "../../certificates/pem.ts";
import { VedetteError } from "../../errors.ts";
import {
  listPasswordSecretKeys,
  buildObjectMetadata,
  getUsersSecretName,
  type KubernetesObject,
} from "../../render/kubernetes/objects.ts";
import { generatePassword } from "../state/password.ts";
import type { KubectlOperation } from "./kubectl.ts";

/** Nobody has the authority's key where nodes run: `vedette up` alone makes a new one, and nobody types that each year. ms. */
const CERTIFICATE_VALIDITY_MS = 3650 * 86_400_000;

const TLS_SECRET_KEYS = ["ca.crt", "tls.crt", "tls.key"] as const;

/**
 * The certificate that all nodes show, in a Secret: made where there is none, and anew where it lacks an address or ends soon. Clients compare
 * addresses, and those of Services are known once they are there.
 *
 * @param objects all of the cluster's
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
    throw new VedetteError(`${action}: there is no ${missing.join(", ")} in the Secret ${tlsSecret.name}`, {
      next: "docs/kubernetes.md has how cert-manager makes it; or leave kubernetes.tlsSecret out: one is made",
    });
  }
  const services = objects.filter(({ kind }) => kind === "Service");
  await operation.apply(services);
  const names = services.flatMap((each) => each.metadata.name ?? []);
  const output = await operation.run(["get", "service", "-o", "json", ...names]);
  const hosts = listServiceHosts((JSON.parse(output) as { items: Service[] }).items);
  const [now, cert] = [Date.now(), existing?.["tls.crt"]];
  if (cert !== undefined && isCertificateUsable(cert, hosts, now)) return;
  const { issueCertificate, createCertificateAuthority } = await import("../../certificates/authority.ts");
  const caMetadata = buildObjectMetadata(topology, "authority");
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

/** The content of a Secret, as text; null where there is none of that name. */
async function readSecretData(
  operation: KubectlOperation,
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

/** Each name by which a Service can be called from anywhere in the same Kubernetes, and its address. */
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
  return !isRenewalDue(facts.notAfter, now) && findUncoveredHosts(facts, hosts).length === 0;
}

/** Makes the passwords once: whoever has them in a Secret of his own keeps them. */
export async function ensureUsersSecret(operation: KubectlOperation): Promise<void> {
  const { topology, action } = operation;
  const secret = getUsersSecretName(topology);
  const outputFormat = `go-template=there {{range $key, $value := .data}}{{$key}} {{end}}`;
  const found = await operation.run(["get", "secret", secret, "--ignore-not-found", "-o", outputFormat]);
  const keys = listPasswordSecretKeys(topology);
  // Pods mount it also where there are no users: then it was made without a key.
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
    throw new VedetteError(`${action}: there is no ${missing.join(", ")} in the Secret ${secret}`, {
      next: `it has a password for each of ${keys.join(", ")}: kubectl create secret generic ${secret} --from-file=${keys[0]} ...`,
    });
}
