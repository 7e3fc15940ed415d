import { join } from "node:path";
import type { NodeId, ClusterNode } from "../config/topology.ts";
import type { ExclusiveTask } from "./cluster-store.ts";
import { getLaunchDir, getServerDir, runsAsServerUser, type StateLocation } from "../config/server-user.ts";

/** The absolute paths of a cluster's state files on this host. */
export type StatePaths = ReturnType<typeof getStatePaths>;

export const STDIN_FILE = "vedette.stdin";

/** The file in `logs.dir` that holds the path of the cluster's state directory. */
export const LOG_OWNER_FILE = ".vedette-owner";

/** Returns the log directory within the state directory `root`. */
export const getLogDir = (root: string): string => join(root, "log");

/** Returns the paths of the files in a cluster's state directory. */
export function getStatePaths(topology: StateLocation) {
  const root = topology.stateDir;
  const run = join(root, "run");
  const [serverRoot, launchDir] = [getServerDir(topology), getLaunchDir(topology)];
  const getProcessRoot = (id: NodeId) => (runsAsServerUser(topology, id) ? serverRoot : root);
  const getRunFile = (id: NodeId, extension: string) => join(getProcessRoot(id), "run", `${id}.${extension}`);
  return {
    root,
    /** The directory of the servers' files. If it is not `root`, reach it only through `ServerAccess`. */
    serverRoot,
    /** The directory of the files that the servers only read. */
    launchDir,
    /** The directory with a process's PID file, log and working directory: `root` or `serverRoot`. */
    processRoot: getProcessRoot,
    run,
    /** The log directory, or a symbolic link to `logs.dir`; see runtimes/control-plane/log-directory.ts. */
    logs: getLogDir(root),
    /** The empty standard input of the cluster's processes, which identifies them; see `findClusterByPid`. */
    stdin: join(run, STDIN_FILE),
    history: join(root, "history.jsonl"),
    startScript: join(launchDir, "node-start.sh"),
    /** Server binaries that a package upgrade replaced, kept for rollback. */
    replacedBinaries: join(launchDir, "replaced"),
    /** The files that a workstation sends to a command on a plain host, or receives from it. */
    transfers: { files: join(root, "transfers", "files"), secrets: join(root, "transfers", "secrets") },
    positions: join(run, "positions.json"),
    pause: join(run, "pause.json"),
    /** Exists while a password rotation is in progress; see state/rotation-record.ts. */
    rotation: join(root, "rotation.json"),
    desiredState: join(run, "desired-state.json"),
    restartState: join(run, "restart-state.json"),
    /** The fingerprints of the certificates that the user has supplied, newest first. */
    knownCertificates: join(run, "known-certificates"),
    /** On plain hosts, this host's copy of what all hosts share, including the secrets. */
    clusterState: join(root, "cluster-state", "state.json"),
    marker: join(root, "cluster.json"),
    /** In Docker, the last image that all nodes had. The volumes can outlive the containers. */
    serverImage: join(root, "server-image"),
    lockDir: (name: "operation" | "repair" | "supervisor" | "records" | "proxy" | ExclusiveTask) =>
      join(run, "locks", name),
    pid: (node: NodeId) => getRunFile(node, "pid"),
    wait: (node: NodeId) => getRunFile(node, "wait"),
    /** See `starting_file` in assets/lib/common.sh. */
    starting: (node: NodeId) => getRunFile(node, "wait.starting"),
    hold: (node: NodeId) => getRunFile(node, "hold"),
    force: (node: NodeId) => getRunFile(node, "force"),
    log: (node: NodeId) => join(getProcessRoot(node), "log", `${node}.log`),
    /** The command that a systemd unit runs; assets/systemd-unit.sh describes it and the next two files. */
    launch: (id: NodeId) => join(runsAsServerUser(topology, id) ? launchDir : run, `${id}.launch`),
    launched: (id: NodeId) => getRunFile(id, "launched"),
    halted: (id: NodeId) => getRunFile(id, "halted"),
    redis: (node: NodeId) => join(serverRoot, "redis", node),
    /** See `last_seen_file` in assets/lib/file-evidence.sh. It exists once the node has run with its current data directory. */
    lastSeen: (node: NodeId) => join(serverRoot, "redis", node, "last-seen"),
    sentinel: (node: NodeId) => join(serverRoot, "sentinel", node),
    /** The node's own directory, for either a Redis node or a Sentinel. */
    nodeDir: ({ kind, id }: ClusterNode) => join(serverRoot, kind, id),
    conf: ({ kind, id }: ClusterNode) => join(serverRoot, kind, id, `${kind}.conf`),
  };
}
