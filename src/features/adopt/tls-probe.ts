import { once } from "node:events";
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from "node:tls";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError, getErrorCode } from "../../base/errors.ts";
import { findKeyUsageProblem, getIssuerName } from "../../certificates/pem.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { SLOW_QUERY_TIMEOUT_MS } from "../../engine/context.ts";
import { withConnection } from "../../redis/connection.ts";
import { readPeerCertificateChain } from "../../redis/peer-certificates.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { PresentedCertificate, TlsProbe } from "./tls-decision.ts";

// The probes send no password, and no command except PING, so they may talk to a server that is not verified.

/** The alerts with which a server rejects a client's certificate. With TLS 1.2, they end the handshake. */
const CERTIFICATE_ALERT = /^ERR_SSL_.*ALERT_(?:UNKNOWN_CA|DECRYPT_ERROR|.*CERTIFICATE)/;

/**
 * Finds out whether an old server uses TLS, which certificate it has, and whether it accepts the client certificate in
 * `tls`. Never throws.
 */
export async function probeTls({ host, port }: Address, tls: ConnectionOptions): Promise<TlsProbe> {
  const signal = AbortSignal.timeout(stretchTimeout(SLOW_QUERY_TIMEOUT_MS));
  const socket = connectTls({ ...tls, host, port, rejectUnauthorized: false }).on("error", () => {});
  let certificate: PresentedCertificate | null = null;
  let isCertificateRequested = false;
  try {
    await once(socket, "secureConnect", { signal });
    certificate = readPresentedCertificate(socket, tls);
    // On a client, OpenSSL takes these algorithms from the server's CertificateRequest.
    isCertificateRequested = socket.getSharedSigalgs().length > 0;
    // With TLS 1.3, the server verifies the client only after the client's handshake has ended.
    socket.write("PING\r\n");
    await Promise.race([
      once(socket, "data", { signal }),
      once(socket, "end").then(() => Promise.reject(new Error("the server closed the connection"))),
    ]);
    return { kind: "tls", certificate, client: isCertificateRequested ? "accepted" : "not-requested" };
  } catch (error) {
    // A TCP reset can overtake the alert.
    if (CERTIFICATE_ALERT.test(getErrorCode(error) ?? "") || (isCertificateRequested && !signal.aborted))
      return { kind: "tls", certificate, client: "rejected" };
    if (certificate === null && (await pingInPlaintext({ host, port })) === null)
      return { kind: "plaintext" };
    return { kind: "failed", reason: signal.aborted ? "timed out" : describeError(error) };
  } finally {
    socket.destroy();
  }
}

function readPresentedCertificate(socket: TLSSocket, tls: ConnectionOptions): PresentedCertificate | null {
  // First, because `getPeerX509Certificate` removes the issuers from the socket.
  const chain = readPeerCertificateChain(socket, tls);
  const leaf = socket.getPeerX509Certificate();
  if (chain === null || leaf === undefined) return null;
  return {
    chain,
    issuer: getIssuerName(leaf),
    error: socket.authorized ? null : String(socket.authorizationError),
    allowsClientAuth: findKeyUsageProblem(leaf, ["clientAuth"]) === null,
  };
}

/** Returns null if a port replies to a plaintext `PING`, even with an error. Otherwise returns the failure. */
function pingInPlaintext(address: Address): Promise<string | null> {
  const options = { ...address, timeoutMs: stretchTimeout(SLOW_QUERY_TIMEOUT_MS) };
  return withConnection(options, (redis) => redis.call("PING")).then(
    () => null,
    (error: unknown) => (error instanceof RedisError && error.reply !== null ? null : describeError(error)),
  );
}

/** Finds out whether a port uses TLS, for a cluster without a certificate. Never throws. */
export async function detectTransport({
  host,
  port,
}: Address): Promise<"plaintext" | "tls" | { failure: string }> {
  const failure = await pingInPlaintext({ host, port });
  if (failure === null) return "plaintext";
  const probe = await probeTls({ host, port }, {});
  if (probe.kind !== "failed") return probe.kind;
  // With TLS 1.2, a server that requires a client certificate ends the handshake with an alert.
  // allow-text-match: an error of OpenSSL
  return /alert/i.test(probe.reason) ? "tls" : { failure };
}
