import { existsSync } from "node:fs";
import { addExternalMasterToProxy } from "../../render/haproxy-checks.ts";
import type { Topology } from "../../topology/model.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import { getTlsFiles, type TlsSettings } from "../../topology/security.ts";
import { EXTERNAL_MASTER_RECORD } from "../notes.ts";
import { LEGACY_ACCESS_RECORD } from "../old-way.ts";
import { readStateRecord } from "./file-store.ts";

/**
 * Returns the topology for rendering the proxy configuration, extended with any external master being adopted
 * and any legacy access.
 */
export function withProxyOverrides(topology: Topology): Topology {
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
