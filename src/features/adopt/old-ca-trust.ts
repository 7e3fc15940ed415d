import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { parseCertificates } from "../../certificates/certificate-chain.ts";
import { getSubjectName } from "../../certificates/pem.ts";
import { formatList } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { describeTlsFileLocation, getTlsFiles } from "../../config/settings/security-settings.ts";
import type { Context } from "../../engine/context.ts";
import type { Step } from "../../engine/steps.ts";
import type { ExternalMaster } from "../../state/adoption-records.ts";
import { readText } from "../../state/state-files.ts";
import { planSecretConsumerRestart, planSentinelRestart } from "../security/plan-secret-rotation.ts";

type OldCa = Pick<ExternalMaster, "ca">;

/**
 * Plans the steps that make the cluster start or stop trusting the old deployment's CAs, without downtime. Returns none
 * if it has no other CA, or only the operator can change the CA file. `applyProxyOverrides` reloads the proxy.
 *
 * @param restartsSentinels false if the caller restarts them anyway; a Sentinel reads the file only at startup
 */
export function planOldCaTrust(
  { topology, runtime }: Context,
  snapshot: Snapshot,
  { ca }: OldCa,
  { isTrusted, restartsSentinels }: { isTrusted: boolean; restartsSentinels: boolean },
): Step[] {
  if (ca == null || runtime.certificates.setAdoptedCa === undefined) return [];
  const running = snapshot.nodes.filter(({ state }) => state === "up");
  const sentinels = restartsSentinels ? snapshot.sentinels.filter(({ up }) => up) : [];
  return [
    { do: "set-adopted-ca", isTrusted },
    ...running.map(({ node }): Step => ({ do: "reload-certificate", node })),
    ...sentinels.flatMap(({ node }) => planSentinelRestart(node, topology)),
    ...planSecretConsumerRestart(topology, { auxServices: [], supervisor: snapshot.supervisor.pid !== null }),
  ];
}

/** Describes the end of the trust in the old deployment's CAs, if it can lock out clients. */
export function previewOldCaRemoval({ topology, runtime }: Context, { ca }: OldCa): string[] {
  if (ca == null || runtime.certificates.setAdoptedCa === undefined) return [];
  if (topology.security.tls?.clients === "off") return [];
  const names = formatList(parseCertificates(ca).map(getSubjectName));
  return [`the cluster stops trusting ${names}, and will reject clients that present a certificate from it`];
}

/** Returns a warning if the cluster's CA file still has a CA of the old deployment, because the operator added it. */
export function findRemainingOldCa({ topology }: Context, { ca }: OldCa): string[] {
  const { tls } = topology.security;
  if (tls === null || ca == null) return [];
  const file = getTlsFiles(tls, "client").ca;
  const trusted = parseCertificates(readText(file) ?? "");
  const remaining = parseCertificates(ca).filter(({ raw }) => trusted.some((each) => each.raw.equals(raw)));
  if (remaining.length === 0) return [];
  const names = formatList(remaining.map(getSubjectName));
  if (RUNTIME_TRAITS[topology.runtime].deploysOverSsh)
    return [`the cluster's own CA file still has ${names}; see docs/guides/security.md#replace-the-ca`];
  return [
    formatAdvice(
      advise`the cluster still trusts ${names}: remove it from ${describeTlsFileLocation(tls, file)}, and run ${vedette`certs renew`}`,
    ),
  ];
}
