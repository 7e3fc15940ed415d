import { existsSync } from "node:fs";
import { lookedForAt } from "../../render/haproxy-checks.ts";
import type { Topology } from "../../topology/model.ts";
import { PROXY } from "../../topology/proxy.ts";
import { tlsFilesOf, type TlsSettings } from "../../topology/security.ts";
import { GUEST } from "../notes.ts";
import { OLD_WAY } from "../old-way.ts";
import { readNote } from "./file-store.ts";

/** The topology from which the proxy's configuration is rendered: with a server that is adopted, and with clients that come in the old way. */
export function withProxyForNow(topology: Topology): Topology {
  if (topology.proxy === null) return topology;
  const guest = readNote(topology.stateDir, GUEST);
  return {
    ...topology,
    ...(guest !== null && { proxied: lookedForAt(topology, guest) }),
    proxiesBothWays: tlsBesidePlainText(topology),
  };
}

function tlsBesidePlainText({ stateDir, security }: Topology): TlsSettings | null {
  const doors = readNote(stateDir, OLD_WAY)?.doors ?? [];
  if (security.tls !== null) return doors.some(({ plain }) => plain) ? security.tls : null;
  const before = doors.find(({ tls }) => tls !== undefined)?.tls;
  // They are not the topology's any more, and may have been thrown away: then HAProxy would not start, for anybody.
  return before && Object.values(tlsFilesOf(before, PROXY)).every(existsSync) ? before : null;
}
