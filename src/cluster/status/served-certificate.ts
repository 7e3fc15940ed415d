import { findExpiringCertificate, type CertificateChain } from "../../certificates/certificate-expiry.ts";
import { withConnection, type ConnectOptions, type RedisConnection } from "../../redis/connection.ts";

/** How often an expiring certificate is read again, in ms. */
const RECHECK_INTERVAL_MS = 10_000;

const lastSeen = new WeakMap<RedisConnection, { chain: CertificateChain | null; checkedAt: number }>();

/**
 * Returns the certificate chain that a server serves, or null without TLS.
 *
 * A pooled connection outlives a reload and still shows the previous certificate. While that certificate is
 * expiring, a separate handshake therefore checks whether the server has replaced it.
 *
 * @param options the options with which `connection` was opened
 * @param now Unix ms
 */
export async function readServedCertificateChain(
  connection: RedisConnection,
  options: ConnectOptions,
  now: number,
): Promise<CertificateChain | null> {
  const seen = lastSeen.get(connection) ?? { chain: connection.getCertificateChain(), checkedAt: now };
  lastSeen.set(connection, seen);
  const isDue = Math.abs(now - seen.checkedAt) >= RECHECK_INTERVAL_MS;
  if (!isDue || findExpiringCertificate(seen.chain ?? [], now) === null) return seen.chain;
  seen.checkedAt = now;
  const read = async (probe: RedisConnection) => probe.getCertificateChain();
  // After a failure, the expiry is still reported.
  seen.chain = (await withConnection({ ...options, password: null }, read).catch(() => null)) ?? seen.chain;
  return seen.chain;
}
