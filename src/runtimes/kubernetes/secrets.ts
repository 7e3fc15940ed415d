import type { Secret, Service } from "kubernetes-types/core/v1.d.ts";
import { certificateFacts, isDue, lacking, type Pem } from "../../certificates/pem.ts";
import { VedetteError } from "../../errors.ts";
import {
  passwordKeys,
  metadata,
  usersSecret,
  type KubernetesObject,
} from "../../render/kubernetes/objects.ts";
import { newPassword } from "../state/password.ts";
import type { Errand } from "./kubectl.ts";

/** Nobody has the authority's key where nodes run: `vedette up` alone makes a new one, and nobody types that each year. ms. */
const VALID_MS = 3650 * 86_400_000;

const PARTS = ["ca.crt", "tls.crt", "tls.key"] as const;

/**
 * The certificate that all nodes show, in a Secret: made where there is none, and anew where it lacks an address or ends soon. Clients compare
 * addresses, and those of Services are known once they are there.
 *
 * @param objects all of the cluster's
 */
export async function keepCertificate(errand: Errand, objects: readonly KubernetesObject[]): Promise<void> {
  const { topology, doing } = errand;
  const { secret: own } = topology.security.tls ?? {};
  if (own === undefined) return;
  const there = await secretOf(errand, own.name);
  if (own.from === "user") {
    const missing = PARTS.filter((part) => there?.[part] === undefined);
    if (missing.length === 0) return;
    throw new VedetteError(`${doing}: there is no ${missing.join(", ")} in the Secret ${own.name}`, {
      next: "docs/kubernetes.md has how cert-manager makes it; or leave kubernetes.tlsSecret out: one is made",
    });
  }
  const services = objects.filter(({ kind }) => kind === "Service");
  await errand.apply(services);
  const names = services.flatMap((each) => each.metadata.name ?? []);
  const said = await errand.run(["get", "service", "-o", "json", ...names]);
  const hosts = hostsOf((JSON.parse(said) as { items: Service[] }).items);
  const [now, cert] = [Date.now(), there?.["tls.crt"]];
  if (cert !== undefined && isFit(cert, hosts, now)) return;
  const { issue, makeAuthority } = await import("../../certificates/authority.ts");
  const signer = metadata(topology, "authority");
  const kept = await secretOf(errand, signer.name ?? "");
  const span = { from: now, until: now + VALID_MS };
  const authority: Pem =
    kept?.["tls.crt"] !== undefined && kept["tls.key"] !== undefined
      ? { cert: kept["tls.crt"], key: kept["tls.key"] }
      : await makeAuthority({ name: `${topology.name} CA`, ...span });
  const made = await issue(authority, { name: topology.name, hosts, ...span });
  const secret = (of: Secret["metadata"], stringData: Record<string, string>) =>
    ({ apiVersion: "v1", kind: "Secret", metadata: of, stringData }) as KubernetesObject;
  await errand.apply([
    secret(signer, { "tls.crt": authority.cert, "tls.key": authority.key }),
    secret(metadata(topology, "tls"), {
      "ca.crt": authority.cert,
      "tls.crt": made.cert,
      "tls.key": made.key,
    }),
  ]);
}

/** The content of a Secret, as text; null where there is none of that name. */
async function secretOf(errand: Errand, name: string): Promise<Partial<Record<string, string>> | null> {
  const secret = (await errand.find("secret", name)) as Secret | null;
  if (secret === null) return null;
  return Object.fromEntries(
    Object.entries(secret.data ?? {}).map(([key, value]) => [
      key,
      Buffer.from(value, "base64").toString("utf8"),
    ]),
  );
}

/** Each name by which a Service can be called from anywhere in the same Kubernetes, and its address. */
function hostsOf(services: readonly Service[]): string[] {
  const of = services.flatMap(({ metadata: { name = "", namespace = "" } = {}, spec }) => {
    const address = spec?.clusterIP;
    const called = [name, `${name}.${namespace}`, `${name}.${namespace}.svc`];
    return [...called, ...(address === undefined || address === "None" ? [] : [address])];
  });
  return ["localhost", "127.0.0.1", ...of];
}

function isFit(cert: string, hosts: readonly string[], now: number): boolean {
  const facts = certificateFacts(cert);
  return !isDue(facts.until, now) && lacking(facts, hosts).length === 0;
}

/** Makes the passwords once: whoever has them in a Secret of his own keeps them. */
export async function makeUsers(errand: Errand): Promise<void> {
  const { topology, doing } = errand;
  const secret = usersSecret(topology);
  const said = `go-template=there {{range $key, $value := .data}}{{$key}} {{end}}`;
  const found = await errand.run(["get", "secret", secret, "--ignore-not-found", "-o", said]);
  const keys = passwordKeys(topology);
  // Pods mount it also where there are no users: then it was made without a key.
  if (["", "there"].includes(found.trim()) && topology.kubernetes.usersSecret === null) {
    const stringData = Object.fromEntries(keys.map((name) => [name, newPassword()]));
    const made = { apiVersion: "v1", kind: "Secret", metadata: metadata(topology, "users"), stringData };
    return errand.apply([made]);
  }
  const missing = keys.filter((key) => !found.split(" ").includes(key));
  if (missing.length > 0)
    throw new VedetteError(`${doing}: there is no ${missing.join(", ")} in the Secret ${secret}`, {
      next: `it has a password for each of ${keys.join(", ")}: kubectl create secret generic ${secret} --from-file=${keys[0]} ...`,
    });
}
