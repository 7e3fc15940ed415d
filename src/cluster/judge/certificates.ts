import { placeOf, type TlsSettings } from "../../topology/security.ts";
import { finding, type Finding } from "../finding.ts";
import type { View } from "../view.ts";
import { DAY_MS } from "../../topology/units.ts";

/** So long before its end a certificate is told of. Vedette's own are made for a year. */
export const CERTIFICATE_NOTICE_MS = 30 * DAY_MS;

/** Below this nobody should wait for the next working day. */
const URGENT_MS = 3 * DAY_MS;

const EXPIRED = /certificate has expired/;

/** Once it has run out nobody connects any more, not even replicas and Sentinels. */
export function judgeCertificates({ topology, snapshot }: View): Finding[] {
  const { nodes, sentinels, observedAt } = snapshot;
  const { tls } = topology.security;
  if (tls === null) return [];
  return [...nodes, ...sentinels].flatMap(({ node, certificateUntil, reason }): Finding[] => {
    if (EXPIRED.test(reason ?? "")) return [ended(node, tls)];
    const left = (certificateUntil ?? Infinity) - observedAt;
    if (left > CERTIFICATE_NOTICE_MS) return [];
    const until = new Date(observedAt + left).toISOString();
    return [
      finding("CERTIFICATE_EXPIRES", left > URGENT_MS ? "warning" : "error", node, {
        message: `the certificate of ${node} is valid until ${until}; after that nobody connects to it`,
        action: `${first(tls)}vedette certs renew`,
      }),
    ];
  });
}

/** Instead of a finding for each node, and for all that follows from it. */
export function judgeExpired({ topology, snapshot }: View): Finding | null {
  const { tls } = topology.security;
  const running = [...snapshot.nodes, ...snapshot.sentinels].filter(({ pid }) => pid !== null);
  const expired = running.every(({ reason }) => EXPIRED.test(reason ?? ""));
  if (tls === null || running.length < 2 || !expired) return null;
  return {
    ...ended("every node", tls),
    node: null,
    message:
      "the certificates of all nodes and Sentinels have run out: nobody connects any more, not even they",
  };
}

/** It cannot be asked to read a new one. */
function ended(node: string, tls: TlsSettings): Finding {
  return finding("CERTIFICATE_EXPIRES", "error", node, {
    message: `the certificate of ${node} has run out, and nobody connects to it any more`,
    action: `${first(tls)}vedette restart --all-at-once, which makes new ones where they are Vedette's own`,
  });
}

function first(tls: TlsSettings): string {
  if (tls.own === null) return "";
  if (tls.secret?.from === "vedette up") return "vedette up, which makes a new one; then ";
  return `put a new certificate into ${placeOf(tls, tls.own.cert)}, then `;
}
