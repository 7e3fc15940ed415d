import { getBackupDir, type Topology } from "../../config/topology.ts";
import { getHostConfigPath } from "../../render/systemd/host-layout.ts";
import type { WorkstationInvocation } from "../../terminal/command.ts";
import { getFileStem, isValidStoreFileName } from "../../data/store/backup-store.ts";
import {
  assertNoBackupsLeftBehind,
  STORE_TIMEOUT,
  type ClusterSite,
  type SiteStore,
} from "../stored-backups/left-behind-backups.ts";
import { runOnAllHosts } from "./host-script.ts";
import { AS_HOST_USER, readClusterId, readOptionalHostFile, type HostReader } from "./host-state-files.ts";
import { openStoreFromWorkstation } from "./s3-credentials-check.ts";

/** Returns the site of a cluster on Linux hosts, as their `getOrigin` records it. Its store needs no deployment. */
export function getHostsSite(topology: Topology, sessions: readonly HostReader[]): ClusterSite {
  const { s3 } = topology.backup;
  return {
    topology,
    host: topology.hosts.map(({ name }) => name).join(", "),
    directory: getHostConfigPath(topology.name),
    openStore: () =>
      s3 === null
        ? openStoreOverSsh(getBackupDir(topology), sessions)
        : openStoreFromWorkstation(s3, process.env, STORE_TIMEOUT),
  };
}

/** Applies `assertNoBackupsLeftBehind` before the first deployment to these hosts. */
export async function assertNoHostBackupsLeftBehind(
  invocation: WorkstationInvocation,
  hosts: readonly { session: HostReader; deployed: Topology | null }[],
): Promise<void> {
  if (hosts.some(({ deployed }) => deployed !== null)) return;
  const { topology } = invocation;
  const sessions = hosts.map(({ session }) => session);
  await assertNoBackupsLeftBehind(invocation, getHostsSite(topology, sessions), async () =>
    (await runOnAllHosts(sessions, (session) => readClusterId(session, topology))).some((id) => id !== null),
  );
}

const LIST_SCRIPT = `[ ! -d "$0" ] || find -H "$0" -maxdepth 1 -type f -name '*.json'`;
const WRITE_SCRIPT = `exec ${AS_HOST_USER} sh -c 'umask 077; printf %s "$1" >"$0"' "$0" "$1"`;

/** Opens the union of the JSON files in the hosts' backup directories. Writes only to the hosts that have some. */
async function openStoreOverSsh(location: string, sessions: readonly HostReader[]): Promise<SiteStore> {
  const prefix = `${location}/`;
  const holders = new Map<string, HostReader>();
  const users = new Set<HostReader>();
  await runOnAllHosts(sessions, async (session) => {
    const output = await session.run(`listing ${location}`, ["sh", "-c", LIST_SCRIPT, location]);
    const paths = output.split("\n").filter((line) => line.startsWith(prefix));
    for (const name of paths.map((path) => path.slice(prefix.length)).filter(isValidStoreFileName)) {
      holders.set(name, session);
      users.add(session);
    }
  });
  return {
    location,
    listStems: async (start) => [...holders.keys()].filter((name) => name.startsWith(start)).map(getFileStem),
    async read(name) {
      const holder = holders.get(name);
      return holder === undefined ? null : readOptionalHostFile(holder, prefix + name);
    },
    async replace(name, text) {
      const command = ["sh", "-c", WRITE_SCRIPT, prefix + name, text];
      await runOnAllHosts([...users], (session) => session.run(`writing ${prefix}${name}`, command));
    },
  };
}
