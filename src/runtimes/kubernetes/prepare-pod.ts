import { copyFileSync, existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { renderInside } from "../../render/docker-bundle.ts";
import {
  NEWBORN_FILE,
  POD_DATA,
  POD_NODE,
  POD_PARTS,
  POD_SECRETS,
  POD_SHARED,
  POD_STATE,
  TOPOLOGY_FILE,
} from "../../render/kubernetes/places.ts";
import { tlsFacts, factsInside, shellLines, RESTART_GRACE, programName } from "../../render/start-facts.ts";
import { VedetteError } from "../../errors.ts";
import { containerView, TLS_INSIDE } from "../../topology/container-view.ts";
import { objectName } from "../../topology/kubernetes.ts";
import { loadUntrustedTopology } from "../../topology/load.ts";
import { allNodes, findNode, type ClusterNode, type Topology } from "../../topology/model.ts";
import { isIp } from "../../topology/names.ts";
import { makeDir, readNonEmptyText, readText, replaceFile, updateFile } from "../state/files.ts";
import { statePaths } from "../state/paths.ts";
import { heldDir } from "../node-data.ts";
import { sentinelRecord } from "../records.ts";
import { hasOtherPlaces, readdressed, withPlaces } from "../readdress.ts";
import { ownFile } from "../state/rotation-files.ts";
import { readSecrets } from "../state/secrets.ts";
import { broughtUpToDate, workingTemplate } from "../working-text.ts";

/**
 * The job of the first container of each pod: it puts the topology, the passwords and, for a node, its configuration where the
 * pod's server finds them. What the server has rewritten of that stays.
 *
 * @param pod its name
 */
export function preparePod(pod: string): void {
  makeDir(POD_STATE);
  const file = join(POD_STATE, TOPOLOGY_FILE);
  replaceFile(file, readText(join(POD_PARTS, TOPOLOGY_FILE)) ?? "");
  const { topology } = loadUntrustedTopology(file, POD_STATE, "kubernetes");
  installPasswords(topology);
  const node = allNodes(topology).find(({ id }) => objectName(topology.name, id) === pod);
  if (node !== undefined) return prepareNode(topology, node);
  makeDir(statePaths(topology).logs);
  copyFileSync(process.execPath, join(POD_SHARED, "node"));
}

/** A Secret has a file for each user, called as the state directory has it. */
export function installPasswords(topology: Topology): void {
  const dir = join(ownFile(topology, "operator"), "..");
  makeDir(dir);
  for (const name of readdirSync(POD_SECRETS).filter((each) => !each.startsWith(".")))
    updateFile(join(dir, name), readText(join(POD_SECRETS, name)) ?? "");
}

function prepareNode(topology: Topology, node: ClusterNode): void {
  const unknown = allNodes(topology).find(({ host }) => !isIp(host));
  // Kubernetes makes a pod again that fails here, and tells it of more.
  if (unknown !== undefined)
    throw new VedetteError(`preparing ${node.id}: Kubernetes has not told the address of ${unknown.id} yet`);
  const within = containerView(topology);
  const inside = findNode(within, node.id) ?? node;
  const secrets = readSecrets(topology);
  const [master] = topology.redis.nodes;
  makeDir(POD_NODE);
  forgetHandedOver();
  const conf = join(POD_NODE, `${node.kind}.conf`);
  const copy = {
    live: followServices(topology, readNonEmptyText(conf)),
    installed: readNonEmptyText(`${conf}.rendered`),
  };
  const template = workingTemplate(topology, node, renderInside(within, inside), [], secrets);
  // A Sentinel that watches a server which is being adopted is not to be overruled.
  const watches =
    node.kind === "sentinel" && sentinelRecord(node.id, topology.name, copy.live).master !== null;
  const first = watches ? null : { master: { host: master.host, port: master.port }, epoch: 0 };
  replaceFile(conf, withPlaces(topology, broughtUpToDate(topology, node, copy, template, first)));
  replaceFile(`${conf}.rendered`, template);
  replaceFile(join(POD_NODE, "start.env"), startText(within, inside));
  replaceFile(join(POD_NODE, "secret"), secrets.passwords?.operator ?? "");
  replaceFile(join(POD_NODE, NEWBORN_FILE), readText(join(POD_PARTS, NEWBORN_FILE)) ?? "");
}

/** Services that were made anew, as when a namespace is brought back from a backup, have other addresses than the disk remembers. */
function followServices(topology: Topology, conf: string | null): string | null {
  if (conf === null || !hasOtherPlaces(topology, conf)) return conf;
  const started = join(POD_NODE, "started");
  const now = readdressed(topology, { conf, started: readText(started) }, []);
  if (now.started !== null) replaceFile(started, now.started);
  return now.conf;
}

/**
 * A master that handed over had no writes of its own. Where it then followed, and ended before anybody saw that, its files would look as if
 * what it has got as a replica were writes that a failover dropped.
 */
function forgetHandedOver(): void {
  const note = join(POD_NODE, "handed-over");
  const before = readText(note)?.split("\n");
  if (before === undefined) return;
  // Its server has started again since, in the same pod: what was set aside after that may be the only copy of writes that are missing.
  const isLast =
    statSync(note).mtimeMs >= (statSync(join(POD_NODE, "started"), { throwIfNoEntry: false })?.mtimeMs ?? 0);
  const dir = join(POD_DATA, heldDir("lost-writes"));
  const since = isLast && existsSync(dir) ? readdirSync(dir).filter((name) => !before.includes(name)) : [];
  for (const name of since) rmSync(join(dir, name));
  rmSync(note);
}

function startText(topology: Topology, node: ClusterNode): string {
  return shellLines({
    ...factsInside(topology, node),
    PORT: String(node.port),
    REDIS_CLI: programName(topology.docker.engine, "redis-cli"),
    ...(topology.security.auth === "acl" && { CLI_USER: "operator" }),
    ...(topology.security.tls !== null && tlsFacts(TLS_INSIDE)),
    RESTART_GRACE,
    COPIES_ON: "yes",
    SPREAD_DECISION: topology.failover.spread ? "on" : "off",
  });
}
