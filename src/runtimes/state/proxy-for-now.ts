import { lookedForAt } from "../../render/proxied-places.ts";
import type { Topology } from "../../topology/model.ts";
import { GUEST } from "../notes.ts";
import { OLD_WAY, takesPlainText } from "../old-way.ts";
import { readNote } from "./file-store.ts";

/** The topology from which the proxy's configuration is rendered: with a server that is adopted, and with clients that know of no TLS yet. */
export function withProxyForNow(topology: Topology): Topology {
  if (topology.proxy === null) return topology;
  const guest = readNote(topology.stateDir, GUEST);
  return {
    ...topology,
    ...(guest !== null && { proxied: lookedForAt(topology, guest) }),
    proxiesPlainText: takesPlainText(readNote(topology.stateDir, OLD_WAY)),
  };
}
