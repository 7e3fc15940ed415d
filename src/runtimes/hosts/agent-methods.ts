import { Readable } from "node:stream";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { AgentApi } from "./agent-api.ts";
import { assertSafeArguments } from "./agent-arguments.ts";
import type { AgentLocks } from "./agent-locks.ts";

/** One call to an agent. */
export interface AgentCall {
  /** `PART.METHOD` */
  method: string;
  args: unknown[];
  /** The ID of the lease that the caller holds. */
  leaseId: string | null;
}

/**
 * What the caller of a method must hold.
 *
 * - `none`: the method only reads, or its entry says why it is safe next to any operation.
 * - `lease`: the lease of an operation or of a repair.
 * - `operation`: the lease of an operation.
 */
type RequiredLock = "none" | "lease" | "operation";

/** An entry for a whole part also applies to methods that are added later, so a part that changes anything lists its methods. */
const REQUIRED_LOCKS: {
  [Part in keyof AgentApi]: RequiredLock | Record<keyof AgentApi[Part], RequiredLock>;
} = {
  nodes: "none",
  processMonitor: "none",
  conflicts: "none",
  nodeRecords: "none",
  effectiveConfig: "none",
  binaries: "none",
  logs: "none",
  host: "none",
  support: "none",
  locks: "none",
  // A fetch changes only the copies of what other hosts own.
  records: "none",
  // A hold only delays a start, and expires. A crash failover sets it before it has the lease. A fence must not wait for one.
  holds: "none",
  // The tasks that own these files run next to operations.
  backups: "none",
  blobs: "none",
  control: {
    listOrphanedNodes: "none",
    start: "lease",
    stop: "lease",
    injectFault: "lease",
    markPartitioned: "operation",
  },
  config: {
    getPendingChanges: "none",
    prepare: "operation",
    updateStartCredentials: "operation",
    markApplied: "operation",
    resetRole: "operation",
    markStandby: "operation",
  },
  data: {
    getDiskUsage: "none",
    // Its files are temporary, and are not part of the data.
    findMissingFeature: "none",
    listFileSizes: "none",
    list: "none",
    read: "none",
    readConfig: "none",
    // Each task has its own hard links.
    pinFile: "none",
    unpinFiles: "none",
    setAside: "operation",
    linkAside: "operation",
    restoreAside: "operation",
    addSafetyCopyFiles: "operation",
    deleteAside: "operation",
    deleteCurrent: "operation",
    install: "operation",
  },
  auxServices: {
    inspect: "none",
    isReady: "none",
    getPendingChanges: "none",
    prepare: "lease",
    start: "lease",
    reload: "lease",
    drainProxy: "lease",
    setAside: "lease",
  },
  supervisor: {
    getStatus: "none",
    // A hung supervisor may hold the lease.
    killIfHung: "none",
    start: "operation",
    stop: "operation",
    kill: "operation",
    setDesiredState: "operation",
  },
  stateDirectory: "operation",
  uploads: "operation",
  state: { getSummary: "none", isDamaged: "none", read: "none", write: "operation" },
};

/**
 * Runs a call to an agent, after checking its arguments and its lease.
 *
 * @param parts the agent's methods; the parts must be plain objects
 * @param stream the call's last argument, if that is a stream
 * @throws {VedetteError} if the method is unknown, an argument is unsafe, or the caller lacks the lease
 */
export async function runAgentCall(
  parts: object,
  locks: Pick<AgentLocks, "runWithLease">,
  call: AgentCall,
  stream?: unknown,
): Promise<unknown> {
  const [part = "", name = ""] = call.method.split(".");
  const method = getOwnProperty(getOwnProperty(parts, part), name);
  const entry = getOwnProperty(REQUIRED_LOCKS, part);
  const needs = (typeof entry === "string" ? entry : getOwnProperty(entry, name)) as RequiredLock | undefined;
  if (typeof method !== "function" || needs === undefined)
    throw new VedetteError(`the agent does not support ${call.method}`, {
      next: advise`run ${vedette`up`} from a workstation, so that all hosts have the same version of Vedette`,
    });
  assertSafeArguments(`${part}.${name}`, call.args);
  const run = () =>
    (method as (...values: unknown[]) => unknown)(...call.args, ...(stream === undefined ? [] : [stream]));
  // If the caller's host fails during an upload, TCP takes about 15 minutes to notice, and the call would keep the lock.
  const abortUpload = () => void (stream instanceof Readable && stream.destroy());
  return needs === "none" ? run() : locks.runWithLease(call, needs, run, abortUpload);
}

function getOwnProperty(object: unknown, name: string): unknown {
  return Object.getOwnPropertyDescriptor(object ?? {}, name)?.value;
}
