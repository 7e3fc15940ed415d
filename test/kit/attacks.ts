import { chmodSync } from "node:fs";
import { expect } from "vitest";
import { bindAddress, isLoopback } from "../../src/topology/names.ts";
import { allNodes } from "../../src/topology/model.ts";
import { attackAsAdoptedServer, attackWithForgedSentinel } from "./adoption-attacks.ts";
import { readableBackups } from "./backup-intruder.ts";
import { attackConsoleAnonymously, replayConsoleCredentials } from "./console-intruder.ts";
import { emptyHanded, powersOf, readableByOthers, waysFrom } from "./intruder.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { tapped } from "./network-intruder.ts";
import { takenPorts } from "./port-thief.ts";
import type { Attacker, Mode, Power } from "./threats.ts";

/** How each attacker goes about it, and what he can do then. */
export const ATTACKS: Record<Attacker, (cluster: LiveCluster, mode: Mode) => Promise<Power[]>> = {
  // Nodes that ask nobody listen on 127.0.0.1 alone: whoever comes to another address comes as from another machine.
  "another machine": (cluster, mode) =>
    powersOf(cluster, [emptyHanded(cluster)], mode === "off" ? "127.0.0.2" : undefined),
  "somebody who reads the network": async (cluster, mode) => {
    if (mode !== "off") return powersOf(cluster, waysFrom(cluster, await tapped(cluster)));
    const addresses = allNodes(cluster.topology).flatMap(({ bind }) => bind.map(bindAddress));
    expect(addresses.filter((each) => !isLoopback(each))).toEqual([]);
    return []; // nothing is said there
  },
  "another user of a node's machine": (cluster) => {
    chmodSync(cluster.dir, 0o755); // as a project's directory is
    return powersOf(cluster, [emptyHanded(cluster), ...waysFrom(cluster, readableByOthers(cluster.dir))]);
  },
  "a local user at the console, without its password": attackConsoleAnonymously,
  "a local user who replays an ended console session": replayConsoleCredentials,
  "an application that was broken into": (cluster) =>
    powersOf(cluster, [cluster.ctx.accessOf("application")]),
  "an exporter that was broken into": (cluster) => powersOf(cluster, [cluster.ctx.accessOf("exporter")]),
  "who may write to where backups are": (cluster) =>
    powersOf(cluster, waysFrom(cluster, readableBackups(cluster))),
  "a client that forges a Sentinel before `adopt`": (_, mode) => attackWithForgedSentinel(mode),
  "the adopted server, during the adoption": (_, mode) => attackAsAdoptedServer(mode, "during"),
  "the adopted server, after the adoption": (_, mode) => attackAsAdoptedServer(mode, "after"),
  "a local user without a certificate, on a stopped node's port": async (cluster) =>
    powersOf(cluster, [emptyHanded(cluster), ...(await takenPorts(cluster))]),
};
