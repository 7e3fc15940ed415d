import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { stringify } from "yaml";
import type { CliResult } from "../../support/cli.ts";
import type { CurrentServer } from "../../support/servers/current-servers.ts";
import { FREE_DISK_SCRIPT } from "../../support/hosts/host-faults.ts";
import { COPIED_SERVER_BINARIES, copyServerToHost } from "../../support/hosts/host-servers.ts";
import { HostsCluster } from "../../support/hosts/hosts-cluster.ts";
import {
  ALL_HOSTS,
  controlHost,
  isHostBusy,
  requireSuccess,
  restoreHosts,
  runOnHost,
  runScriptOnHost,
  spawnOnHost,
} from "../../support/hosts/test-hosts.ts";
import { DATABASES } from "../../workload/actions.ts";
import type { ClusterAccess, Credentials, Server } from "../../workload/cluster-access.ts";
import { readHostsAccess } from "../../workload/read-access.ts";
import type { ClusterUnderTest } from "../checker/cluster-under-test.ts";
import { searchRemoteFiles } from "../checker/disk-search.ts";
import { countDataNodes, type ClusterVariant } from "./schedule.ts";

const NAME = "test";
/** The state directory on each host. */
export const STATE_DIR = `/var/lib/vedette/${NAME}`;
/** The directory with the servers' files on each host. */
export const SERVER_DIR = `${STATE_DIR}.servers`;
/** The size of the replication backlog. A replica that misses more needs a full resync. */
export const BACKLOG_BYTES = 256 * 1024;
const CLUSTER_DIRS = { stateDir: STATE_DIR, serverRoot: SERVER_DIR };

const PERSISTENCE_SETTINGS = {
  "aof-everysec": { appendfsync: "everysec" },
  "aof-always": { appendfsync: "always" },
  rdb: { appendonly: "no" },
};

/** A cluster on the test hosts, with TLS and authentication. This process is its workstation and runs its clients. */
export class HostsUnderTest implements ClusterUnderTest {
  readonly name = NAME;
  /** The hosts, in the order of `dataNodes` and `sentinels`. */
  readonly hosts: readonly string[];
  readonly confirmingReplicas: number;
  private readonly workstation = new HostsCluster(NAME);
  /** Set by `create`. */
  private access!: ClusterAccess;

  /** @param server null selects the distribution's Redis */
  constructor(
    readonly variant: ClusterVariant,
    private readonly server: CurrentServer | null,
  ) {
    this.hosts = ALL_HOSTS.slice(0, variant.hostCount);
    this.confirmingReplicas = Math.floor(countDataNodes(variant) / 2);
  }

  get dataNodes(): readonly Server[] {
    return this.access.dataNodes;
  }

  get sentinels(): readonly Server[] {
    return this.access.sentinels;
  }

  get disks(): readonly string[] {
    return this.hosts;
  }

  get hasArchive(): boolean {
    return this.variant.persistence !== "rdb";
  }

  /** Removes what an aborted trial has left, and runs `vedette up`. */
  async create(): Promise<void> {
    await resetHosts();
    await Promise.all(this.hosts.map((host) => this.installServer(host)));
    this.workstation.configure(this.renderConfig());
    await this.workstation.vedette("up", "--yes");
    this.access = await readHostsAccess(this.workstation);
  }

  /** Deletes the cluster. If that fails, the next trial wipes the hosts. */
  async destroy(): Promise<void> {
    await this.run(["clean", "--yes"]);
    rmSync(this.workstation.dir, { recursive: true, force: true });
  }

  /** Copies the selected server and its libraries to a host. `vedette up` installs the distribution's Redis itself. */
  async installServer(host: string): Promise<void> {
    if (this.server !== null) await copyServerToHost(this.server, host);
  }

  /** Returns the data node of a host that is not the witness. */
  getDataNode(host: string): Server {
    return this.dataNodes[this.hosts.indexOf(host)]!;
  }

  getCredentials(user: "application" | "operator"): Credentials {
    return this.access.getCredentials(user);
  }

  run(args: readonly string[]): Promise<CliResult> {
    return this.workstation.run(...args);
  }

  async runShell(line: string, host: string | null): Promise<CliResult> {
    if (host === null) return { code: 1, out: "", err: "the advice names no host" };
    return runOnHost(host, "sh", "-c", line);
  }

  async searchDisk(host: string): Promise<string[]> {
    if (isHostBusy(host)) throw new Error(`searching the disk of ${host}: a fault is starting or ending`);
    return searchRemoteFiles(CLUSTER_DIRS, (script) => runScriptOnHost(host, script));
  }

  /** Acknowledges the incidents, and deletes the saved writes and the safety copies. */
  async deleteLossReports(): Promise<void> {
    const acknowledge = ["acknowledge", "--all", "--reason", "test", "--delete", "--yes"];
    requireSuccess("acknowledging the incidents", await this.run(acknowledge));
    const listing = await this.run(["backup", "list", "--json"]);
    requireSuccess("listing safety copies", listing);
    const ids = (JSON.parse(listing.out) as { safetyCopies: { id: string }[] }).safetyCopies.map(
      ({ id }) => id,
    );
    if (ids.length > 0)
      requireSuccess("deleting safety copies", await this.run(["backup", "delete", ...ids, "--yes"]));
  }

  listLeftovers(): Promise<string[]> {
    return this.collectLines(
      `{ ls ${STATE_DIR}/run/pause.json ${SERVER_DIR}/run/*.force ${SERVER_DIR}/run/*.wait
         ls ${STATE_DIR}/run/locks/operation/*.json | tail -n 1 | xargs -r grep -l '"released": *false'
         for file in ${SERVER_DIR}/run/*.hold; do
           if read -r expiry _ <"$file" && [ "$expiry" -gt "$(date +%s)" ]; then echo "$file"; fi
         done
       } | sed "s/$/ remains on $(hostname)/"`,
    );
  }

  /** Copies each host's journal, logs, state and data to `dir/HOST/`. */
  async saveFiles(dir: string): Promise<void> {
    const script = `journalctl --output short-iso-precise >/run/journal.log
      tar -c --exclude secrets --exclude tls -C /run journal.log -C ${dirname(STATE_DIR)} ${NAME} ${NAME}.servers`;
    for (const host of this.hosts) {
      mkdirSync(join(dir, host));
      const unpack = spawn("tar", ["-xoC", join(dir, host)], { stdio: ["pipe", "ignore", "ignore"] });
      // tar may exit before it has read the archive's padding.
      spawnOnHost(host, ["sh", "-c", script]).stdout.pipe(unpack.stdin.on("error", () => {}));
      await once(unpack, "exit");
    }
  }

  /** Runs a script on all hosts, and returns the lines that it prints. */
  private async collectLines(script: string): Promise<string[]> {
    const outputs = await Promise.all(this.hosts.map((host) => runScriptOnHost(host, `set +e; ${script}`)));
    return outputs.flatMap((output) => output.split("\n")).filter(Boolean);
  }

  private renderConfig(): string {
    const { durability, persistence } = this.variant;
    return stringify({
      hosts: this.hosts.map((ssh, index) => ({ ssh, witness: index >= countDataNodes(this.variant) })),
      durability,
      backup: { pointInTime: this.hasArchive, cacheDatabases: [DATABASES.page] },
      ...(this.server !== null && { binaries: COPIED_SERVER_BINARIES }),
      redis: {
        config: {
          ...PERSISTENCE_SETTINGS[persistence],
          "repl-backlog-size": BACKLOG_BYTES,
          // Microseconds per key. A sync or a rewrite then takes seconds, without the CPU time of a large data set.
          "rdb-key-save-delay": 250,
        },
      },
    });
  }
}

async function resetHosts(): Promise<void> {
  for (const action of ["thaw", "unlimit-cpu", "unlimit-disk"] as const)
    await Promise.all(ALL_HOSTS.map((host) => controlHost(action, host)));
  await restoreHosts(ALL_HOSTS);
  for (const host of ALL_HOSTS) {
    const script = `${FREE_DISK_SCRIPT}; rm -rf /var/backups/vedette/${NAME}; [ ! -e /etc/vedette/${NAME} ]`;
    if ((await runOnHost(host, "sh", "-c", script)).code !== 0) await controlHost("wipe", host);
  }
}
