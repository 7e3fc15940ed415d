import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { findHostsMissingFromCertificate } from "../../certificates/pem.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { listAllNodes } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";

/**
 * Refuses to make the running nodes load a supplied certificate that omits an address which their present one has. Clients
 * that verify that address could no longer connect. A stopped node has no other certificate, so it starts with a warning.
 *
 * @throws {VedetteError} that names the addresses
 */
export function assertCertificateKeepsAddresses(
  { topology, runtime }: Context,
  { nodes, sentinels }: Snapshot,
  action: string,
): void {
  if (topology.security.tls?.providedFiles == null) return;
  const supplied = runtime.certificates.read()?.find(({ owner }) => owner !== "ca");
  if (supplied === undefined) return;
  const dropped = listAllNodes(topology).flatMap(({ id, host, connectAddress }) => {
    const { hosts = [] } =
      [...nodes, ...sentinels].find(({ node }) => node === id)?.certificateChain?.[0] ?? {};
    const missing = findHostsMissingFromCertificate(supplied, [host, connectAddress.host]);
    const alreadyMissing = findHostsMissingFromCertificate({ hosts }, missing);
    return missing.filter((address) => !alreadyMissing.includes(address));
  });
  if (dropped.length === 0) return;
  throw createRefusalError(
    `${action}: ${supplied.file} omits ${[...new Set(dropped)].join(", ")}, which the present certificate has, so clients would reject the nodes`,
    advise`issue a certificate with all node addresses, or, if all clients verify another name, run ${vedette`restart --all-at-once`}; then run ${vedette`certs renew`}`,
  );
}
