import { basename, join } from "node:path";
import type { AclContext } from "./acl-users.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import type { ClusterSettings } from "./settings/cluster-settings.ts";
import type { LogSettings } from "./settings/log-settings.ts";
import {
  getTlsFiles,
  type SecuritySettings,
  type TlsFiles,
  type TlsSettings,
} from "./settings/security-settings.ts";

// Which processes and directories belong to the server user. See docs/decisions/server-user.md.

/** The user and group that run the data node, the Sentinel, the exporters and the proxy on a plain host. */
export const SERVER_USER = "vedette-server";

/** The settings that determine a cluster's directories. */
export type StateLocation = Pick<ClusterSettings, "runtime"> & { stateDir: string };

/** Matches the IDs of the processes that run as the server user. The others hold secrets that Redis must not get. */
const SERVER_PROCESS_ID = /^redis-(?!(?:console|prometheus|alertmanager|grafana)(?:-|$))/;

/** Returns true if a process runs as the server user. `id` may have been removed from the topology. */
export function runsAsServerUser({ runtime }: Pick<StateLocation, "runtime">, id: string): boolean {
  return RUNTIME_TRAITS[runtime].hasServerUser && SERVER_PROCESS_ID.test(id);
}

/**
 * The user and group ID of a local cluster's servers when root runs it. It needs no account: Debian and systemd assign
 * this ID to no user. `nobody` would not do, because other services run as that user.
 */
export const LOCAL_SERVER_UID = 65530;

/**
 * What happens to the servers when root runs Vedette's commands. On Kubernetes, the commands run in the supervisor's pod,
 * which has the nodes' security context.
 */
const SERVERS_OF_ROOT: Record<
  StateLocation["runtime"],
  "drop privileges" | "are root" | "have a fixed user"
> = {
  local: "drop privileges",
  kubernetes: "are root",
  docker: "have a fixed user",
  hosts: "have a fixed user",
};

/** Returns true if the cluster's servers run as `LOCAL_SERVER_UID`. `uid` is the effective user ID of this command. */
export function dropsRootForServers(
  { runtime }: Pick<StateLocation, "runtime">,
  uid: number | undefined,
): boolean {
  return SERVERS_OF_ROOT[runtime] === "drop privileges" && uid === 0;
}

/** Returns true if the servers, or the scripts that manage their files, run as root. */
export function areNodesRunAsRoot(
  { runtime }: Pick<StateLocation, "runtime">,
  uid: number | undefined,
): boolean {
  return SERVERS_OF_ROOT[runtime] !== "have a fixed user" && uid === 0;
}

/** Returns the directory in which the servers keep their files. Without a server user, it is the state directory. */
export function getServerDir({ runtime, stateDir }: StateLocation): string {
  return RUNTIME_TRAITS[runtime].hasServerUser ? `${stateDir}.servers` : stateDir;
}

/** Returns the directory with the files that Vedette writes and the servers only read, such as their start scripts. */
export function getLaunchDir({ runtime, stateDir }: StateLocation): string {
  return RUNTIME_TRAITS[runtime].hasServerUser ? `${stateDir}.launch` : join(stateDir, "bin");
}

/** Returns the TLS files of an identity as a server reads them. The server user gets copies in the launch directory. */
export function getServerTlsFiles(location: StateLocation, tls: TlsSettings, identity: string): TlsFiles {
  const files = getTlsFiles(tls, identity);
  if (!RUNTIME_TRAITS[location.runtime].hasServerUser) return files;
  const getCopy = (file: string) => join(getLaunchDir(location), basename(file));
  return { ca: getCopy(files.ca), cert: getCopy(files.cert), key: getCopy(files.key) };
}

/** Returns the log settings of Vedette's processes or of the servers. Each user gets a subdirectory of `logs.dir`. */
export function getLogSettingsOf(
  { runtime, logs }: Pick<ClusterSettings, "runtime"> & { logs: LogSettings },
  owner: "vedette" | "servers",
): LogSettings {
  const isSplit = RUNTIME_TRAITS[runtime].hasServerUser;
  return isSplit && logs.dir !== null ? { ...logs, dir: join(logs.dir, owner) } : logs;
}

/**
 * Returns the settings that a cluster's ACL rules depend on. The server user must not have the operator's password,
 * so its scripts use that of the Sentinel, which it has anyway.
 */
export function getAclContext({
  runtime,
  security,
}: Pick<ClusterSettings, "runtime"> & { security: SecuritySettings }): AclContext {
  return {
    application: security.application,
    scriptUser: RUNTIME_TRAITS[runtime].hasServerUser ? "sentinel" : "operator",
  };
}
