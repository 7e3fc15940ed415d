import { chmodSync } from "node:fs";
import { expect } from "vitest";
import { parseBindEntry, isLoopback } from "../../src/config/names-and-addresses.ts";
import { listAllNodes } from "../../src/config/topology.ts";
import { attackAsAdoptedServer, attackWithForgedSentinel } from "./adoption-attacks.ts";
import { attackBackupDirectory } from "./backup-attack.ts";
import { attackConsoleAnonymously, replayConsoleCredentials } from "./console-attacks.ts";
import { createAnonymousLogin, probeAccess, readAsOtherUser, findLeakedLogins } from "./access-probe.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { captureNodeTraffic } from "./network-eavesdropper.ts";
import { hijackReplicaPort } from "./port-hijack.ts";
import type { Attacker, SecurityModeName, AttackerPrivilege } from "./threat-model.ts";

/**
 * The attack for each attacker in the threat model. Each function returns the access that the attacker gains.
 */
export const ATTACKS: Record<
  Attacker,
  (cluster: LiveCluster, mode: SecurityModeName) => Promise<AttackerPrivilege[]>
> = {
  // Nodes without authentication listen only on 127.0.0.1, so connecting to another address simulates a
  // remote host.
  "another machine": (cluster, mode) =>
    probeAccess(cluster, [createAnonymousLogin(cluster)], mode === "off" ? "127.0.0.2" : undefined),
  "somebody who reads the network": async (cluster, mode) => {
    if (mode !== "off")
      return probeAccess(cluster, findLeakedLogins(cluster, await captureNodeTraffic(cluster)));
    const addresses = listAllNodes(cluster.topology).flatMap(({ bind }) => bind.map(parseBindEntry));
    expect(addresses.filter((address) => !isLoopback(address))).toEqual([]);
    return []; // loopback traffic never reaches the network
  },
  "another user of a node's machine": (cluster) => {
    chmodSync(cluster.dir, 0o755); // the usual mode of a project directory
    return probeAccess(cluster, [
      createAnonymousLogin(cluster),
      ...findLeakedLogins(cluster, readAsOtherUser(cluster.dir)),
    ]);
  },
  "a local user at the console, without its password": attackConsoleAnonymously,
  "a local user who replays an ended console session": replayConsoleCredentials,
  "an application that was broken into": (cluster) =>
    probeAccess(cluster, [cluster.ctx.getAccess("application")]),
  "an exporter that was broken into": (cluster) => probeAccess(cluster, [cluster.ctx.getAccess("exporter")]),
  "who may write to where backups are": (cluster) =>
    probeAccess(cluster, findLeakedLogins(cluster, attackBackupDirectory(cluster))),
  "a client that forges a Sentinel before `adopt`": (_, mode) => attackWithForgedSentinel(mode),
  "the adopted server, during the adoption": (_, mode) => attackAsAdoptedServer(mode, "during"),
  "the adopted server, after the adoption": (_, mode) => attackAsAdoptedServer(mode, "after"),
  "a local user without a certificate, on a stopped node's port": async (cluster) =>
    probeAccess(cluster, [createAnonymousLogin(cluster), ...(await hijackReplicaPort(cluster))]),
};
