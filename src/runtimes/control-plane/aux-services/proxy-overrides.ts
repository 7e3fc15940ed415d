import { existsSync } from "node:fs";
import { addExternalMasterToProxy } from "../../../render/proxy/haproxy-checks.ts";
import type { Topology } from "../../../config/topology.ts";
import { PROXY_ID } from "../../../config/settings/proxy-settings.ts";
import { getTlsFiles, type TlsSettings } from "../../../config/settings/security-settings.ts";
import { EXTERNAL_MASTER_RECORD } from "../../../state/state-records.ts";
import { LEGACY_ACCESS_RECORD } from "../../../state/legacy-access-record.ts";
import { readStateRecord } from "../file-store.ts";

/**
 * Returns the topology for rendering the proxy configuration, extended with any external master being adopted
 * and with the plaintext access that stays open during a migration to or from TLS.
 */
export function withProxyTopologyOverrides(topology: Topology): Topology {
  if (topology.proxy === null) return topology;
  const externalMaster = readStateRecord(topology.stateDir, EXTERNAL_MASTER_RECORD);
  return {
    ...topology,
    ...(externalMaster !== null && { proxyBackends: addExternalMasterToProxy(topology, externalMaster) }),
    dualModeProxyTls: getMixedModeTls(topology),
  };
}

function getMixedModeTls({ stateDir, security }: Topology): TlsSettings | null {
  const forwarders = readStateRecord(stateDir, LEGACY_ACCESS_RECORD)?.forwarders ?? [];
  if (security.tls !== null) return forwarders.some(({ isPlaintext }) => isPlaintext) ? security.tls : null;
  const legacyTls = forwarders.find(({ tls }) => tls !== undefined)?.tls;
  // The old certificates are no longer configured and may have been deleted. HAProxy would then fail to
  // start, affecting all clients.
  return legacyTls && Object.values(getTlsFiles(legacyTls, PROXY_ID)).every(existsSync) ? legacyTls : null;
}
