import { advise, APPLY_CONFIG, setting, shell, vedette, type Advice } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import type { CertificateChain } from "../../certificates/certificate-expiry.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { formatHostFileCommand } from "../../config/settings/host-settings.ts";
import {
  describeTlsFileLocation,
  getTlsFiles,
  type TlsSettings,
} from "../../config/settings/security-settings.ts";
import { formatHostPort } from "../../config/names-and-addresses.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { Topology } from "../../config/topology.ts";
import type { PreflightBlocker } from "../upgrade/preflight/preflight-report.ts";
import type { TlsPreflight, TlsServerCheck } from "../upgrade/preflight/tls-report.ts";

/** The certificate that an old server presented in a handshake. */
export interface PresentedCertificate {
  chain: CertificateChain;
  issuer: string;
  /** The code with which its verification failed, or null. */
  error: string | null;
  allowsClientAuth: boolean;
}

/** The result of a TLS handshake with an old server or Sentinel. */
export type TlsProbe =
  | { kind: "failed"; reason: string }
  | { kind: "plaintext" }
  | {
      kind: "tls";
      /** Null if the server ended the handshake early. */
      certificate: PresentedCertificate | null;
      /** Its answer to the cluster's certificate. */
      client: "accepted" | "rejected" | "not-requested";
    };

export interface ProbedServer extends Address {
  role: TlsServerCheck["role"];
  probe: TlsProbe;
}

export interface TlsAdoptionFacts {
  topology: Topology;
  tls: TlsSettings;
  servers: readonly ProbedServer[];
  /** The root CA of the nodes' certificates. */
  clusterCa: { name: string; fingerprint: string };
  /** The names of the old deployment's CAs, as far as they are known. */
  oldCas: readonly string[];
  /** False if the servers read a CA file that only the operator can change. */
  canAddCa: boolean;
  /** False if the nodes' certificate is valid only for servers. */
  allowsClientAuth: boolean;
  now: number;
}

/** A problem of one server. Servers with the same problem share one blocker. */
interface Problem extends Omit<PreflightBlocker, "reason"> {
  describe: (servers: string) => string;
}

const RELOAD_ADVICE = "restart the Sentinels one at a time";
const REPLACE_CERTIFICATE = `and load it with CONFIG SET tls-cert-file FILE; ${RELOAD_ADVICE}`;

/** Decides whether the cluster and the old deployment can connect to each other over TLS, in both directions. */
export function assessTlsAdoption(facts: TlsAdoptionFacts): {
  report: TlsPreflight;
  blockers: PreflightBlocker[];
} {
  const results = facts.servers.map((server) => {
    const { status, problem } = checkCertificate(facts, server);
    const trustsCluster = findWhetherClusterIsTrusted(facts, server.probe);
    const check = { address: formatHostPort(server), role: server.role, certificate: status, trustsCluster };
    const problems = [problem, checkTrust(facts, server.probe), checkClientUsage(facts, server.probe)];
    return { check, problems: problems.filter((each) => each !== null) };
  });
  const problems = results.flatMap(({ check, problems: own }) =>
    own.map((problem) => ({ ...problem, address: check.address })),
  );
  const blockers = [...Map.groupBy(problems, ({ describe }) => describe("")).values()].flatMap((group) =>
    group.slice(0, 1).map(({ accept, describe, fix }) => ({
      accept,
      reason: describe(formatList(group.map(({ address }) => address))),
      fix,
    })),
  );
  const untrusted = facts.servers.flatMap(({ probe }, index) =>
    probe.kind === "tls" && probe.certificate !== null && results[index]?.check.certificate === "untrusted"
      ? `the root CA of ${probe.certificate.issuer}`
      : [],
  );
  const report = {
    clusterMustTrust: [...new Set([...facts.oldCas, ...untrusted])],
    sourceMustTrust: facts.clusterCa.name,
    servers: results.map(({ check }) => check),
  };
  return { report, blockers };
}

function checkCertificate(
  facts: TlsAdoptionFacts,
  { role, probe }: ProbedServer,
): { status: TlsServerCheck["certificate"]; problem: Problem | null } {
  const refuse = (status: TlsServerCheck["certificate"], describe: Problem["describe"], fix: Advice) => ({
    status,
    problem: { accept: null, describe, fix },
  });
  if (probe.kind === "plaintext")
    return refuse(
      "none",
      (servers) => `the cluster accepts only TLS, but the port of ${servers} does not use it`,
      advise`give every old server and Sentinel a tls-port and tls-replication yes, and name those ports; or, to migrate in plaintext, set ${setting("security.tls", "off")} and run ${vedette`restart --all-at-once`}`,
    );
  // A stopped replica must be named too, because its Sentinels remember it.
  if (probe.kind === "failed" && role !== "replica")
    return refuse(
      "unknown",
      (servers) => `the TLS handshake with ${servers} failed (${probe.reason})`,
      "check that the server is running, is reachable from this host, and allows TLS 1.2 or 1.3",
    );
  if (probe.kind === "failed" || probe.certificate === null) return { status: "unknown", problem: null };
  const { chain, issuer, error } = probe.certificate;
  if (error === null) return { status: "valid", problem: null };
  const outdated = chain.find(({ notBefore, notAfter }) => notAfter <= facts.now || notBefore > facts.now);
  if (outdated !== undefined) {
    const [status, period] =
      outdated.notAfter <= facts.now
        ? (["expired", `expired on ${formatUtcTime(outdated.notAfter)}`] as const)
        : (["not-yet-valid", `is not valid before ${formatUtcTime(outdated.notBefore)}`] as const);
    return refuse(
      status,
      (servers) => `the certificate ${outdated.name} in the chain of ${servers} ${period}`,
      `install a current certificate there, ${REPLACE_CERTIFICATE}`,
    );
  }
  // Sentinel and redis-cli verify the address that they dial since Redis 8.12 (redis#16033).
  if (error === "ERR_TLS_CERT_ALTNAME_INVALID")
    return refuse(
      "wrong-address",
      (servers) =>
        `the certificate of ${servers} does not list that address, only ${formatList(chain[0]?.hosts ?? []) || "a common name"}`,
      `issue a certificate that also has the address as a subject alternative name (IP:ADDRESS), ${REPLACE_CERTIFICATE}`,
    );
  return refuse(
    "untrusted",
    (servers) => `the certificate of ${servers}, issued by ${issuer}, is not trusted (${error})`,
    facts.canAddCa
      ? "add --ca FILE, with the self-signed root CA and any intermediate CA that the server does not send"
      : adviseAddingCa(facts.tls),
  );
}

/** Returns the advice for a cluster whose CA file only the operator can change. */
export function adviseAddingCa(tls: TlsSettings): Advice {
  const file = describeTlsFileLocation(tls, getTlsFiles(tls, "client").ca);
  return advise`append the old servers' root CA to ${file}, and run ${vedette`certs renew`}`;
}

/** A server that requests no client certificate does not show which CAs it trusts, apart from that of its own. */
function findWhetherClusterIsTrusted({ clusterCa }: TlsAdoptionFacts, probe: TlsProbe): boolean | null {
  if (probe.kind !== "tls") return null;
  if (probe.client !== "not-requested") return probe.client === "accepted";
  return probe.certificate?.chain.at(-1)?.fingerprint === clusterCa.fingerprint ? true : null;
}

function checkTrust(facts: TlsAdoptionFacts, probe: TlsProbe): Problem | null {
  const trusts = findWhetherClusterIsTrusted(facts, probe);
  if (probe.kind !== "tls" || trusts === true) return null;
  const { name } = facts.clusterCa;
  if (trusts === null)
    return {
      accept: "tls-trust",
      describe: (servers) =>
        `it is unknown whether ${servers} can verify the nodes, because tls-auth-clients no hides the trusted CAs; without ${name}, a rollback fails and the old Sentinels lose the master`,
      fix: adviseTrustingCluster(facts),
    };
  if (!facts.allowsClientAuth)
    return {
      accept: null,
      describe: (servers) =>
        `the nodes' certificate does not allow clientAuth, and is rejected by ${servers}`,
      fix: advise`set tls-auth-clients no there, or supply a certificate with clientAuth and run ${vedette`certs renew`}`,
    };
  return {
    accept: null,
    describe: (servers) => `the nodes' certificate, from the CA ${name}, is rejected by ${servers}`,
    fix: adviseTrustingCluster(facts),
  };
}

function adviseTrustingCluster({ topology, tls }: TlsAdoptionFacts): Advice {
  const { ca } = getTlsFiles(tls, "client");
  const append: Advice = RUNTIME_TRAITS[topology.runtime].deploysOverSsh
    ? advise`run ${[{ type: "shell", line: `${formatHostFileCommand(topology, ca)} >>CA_FILE` }]}`
    : tls.secret === undefined
      ? advise`run ${shell`cat ${ca} >>CA_FILE`}`
      : `append ${describeTlsFileLocation(tls, ca)} to CA_FILE`;
  return advise`${append}, where CA_FILE is the tls-ca-cert-file of each. Then run CONFIG SET tls-ca-cert-file CA_FILE on the servers, and ${RELOAD_ADVICE}`;
}

/** A replica or Sentinel presents its certificate to the nodes, unless it has a `tls-client-cert-file`. */
function checkClientUsage({ tls }: TlsAdoptionFacts, probe: TlsProbe): Problem | null {
  if (tls.clients === "off" || probe.kind !== "tls" || probe.certificate?.allowsClientAuth !== false)
    return null;
  return {
    accept: "tls-client-certificate",
    describe: (servers) =>
      `the certificate of ${servers} does not allow clientAuth, so the nodes would reject it, unless tls-client-cert-file names another one`,
    fix: advise`set ${setting("security.clientCertificates", "off")}, and run ${APPLY_CONFIG}`,
  };
}
