import { chmodSync } from "node:fs";
import { expect } from "vitest";
import { parseBindEntry, isLoopback } from "../../../src/config/names-and-addresses.ts";
import { listAllNodes } from "../../../src/config/topology.ts";
import { attackAsAdoptedServer, attackWithForgedSentinel } from "./adoption-attacks.ts";
import { attackBackupDirectory } from "./backup-attack.ts";
import { attackConsoleAnonymously, replayConsoleCredentials } from "./console-attacks.ts";
import { createAnonymousLogin, probeAccess, readAsOtherUser, findLeakedLogins } from "./access-probe.ts";
import type { LiveCluster } from "../live-cluster.ts";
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
  "an attacker on another host": (cluster, mode) =>
    probeAccess(cluster, [createAnonymousLogin(cluster)], mode === "off" ? "127.0.0.2" : undefined),
  "an attacker who can capture network traffic": async (cluster, mode) => {
    if (mode !== "off")
      return probeAccess(cluster, findLeakedLogins(cluster, await captureNodeTraffic(cluster)));
    const addresses = listAllNodes(cluster.topology).flatMap(({ bind }) => bind.map(parseBindEntry));
    expect(addresses.filter((address) => !isLoopback(address))).toEqual([]);
    return []; // loopback traffic never reaches the network
  },
  "an attacker with a local account on a node's host": (cluster) => {
    chmodSync(cluster.dir, 0o755); // the usual mode of a project directory
    return probeAccess(cluster, [
      createAnonymousLogin(cluster),
      ...findLeakedLogins(cluster, readAsOtherUser(cluster.dir)),
    ]);
  },
  "a local attacker without the console password": attackConsoleAnonymously,
  "a local attacker who replays a terminated console session": replayConsoleCredentials,
  "an attacker with the application's credentials": (cluster) =>
    probeAccess(cluster, [cluster.ctx.getAccess("application")]),
  "an attacker with an exporter's credentials": (cluster) =>
    probeAccess(cluster, [cluster.ctx.getAccess("exporter")]),
  "an attacker with write access to the backup store": (cluster) =>
    probeAccess(cluster, findLeakedLogins(cluster, attackBackupDirectory(cluster))),
  "an attacker who impersonates a Sentinel before `adopt`": (_, mode) => attackWithForgedSentinel(mode),
  "an attacker who controls the adopted server, during adoption": (_, mode) =>
    attackAsAdoptedServer(mode, "during"),
  "an attacker who controls the adopted server, after adoption": (_, mode) =>
    attackAsAdoptedServer(mode, "after"),
  "a local attacker without a certificate who listens on a stopped node's port": async (cluster) =>
    probeAccess(cluster, [createAnonymousLogin(cluster), ...(await hijackReplicaPort(cluster))]),
};
