import { isDue } from "../certificates/pem.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import type { Topology } from "../topology/model.ts";
import type { OwnRuntime } from "./open-runtime.ts";
import { runVedette } from "./steward-child.ts";
import { Chore, Trouble } from "../steward/chore.ts";

/** Between two looks into the files, and after a renewal that failed: ms. */
const REST_MS = 3_600_000;

/**
 * Renews certificates that Vedette has made before anybody is told that they end, so that no person has to know of them. Those of others
 * it has the nodes read once somebody has put new ones there, as certbot does: they read files when they start or are told to.
 *
 * In a process of its own, as `vedette certs renew` does it: at its end the steward is started anew, too.
 */
export class StewardCertificates {
  private readonly trouble = new Trouble((why) => this.log(`could not renew certificates: ${why}`));
  private readonly renewal = new Chore((why) => this.trouble.tell(why));
  private restsUntil = 0;
  private filesReadAt = -Infinity;
  /** Wall clock ms; Infinity until they were read. */
  private filesEnd = Infinity;

  constructor(
    private readonly topology: Topology,
    private readonly runtime: Pick<OwnRuntime, "certificates" | "paths">,
    private readonly log: (line: string) => void,
    private readonly runCommand: typeof runVedette = runVedette,
  ) {}

  looked(snapshot: Snapshot): void {
    const { tls } = this.topology.security;
    if (tls === null || this.renewal.isUnderWay || snapshot.observedAt < this.restsUntil) return;
    const [files, shown] = [this.endOfFiles(snapshot), endShown(snapshot)];
    const isNew = files !== Infinity && files > shown;
    const isWanted = tls.own === null ? isDue(Math.min(files, shown), snapshot.observedAt) : isNew;
    if (!isWanted || !isQuiet(snapshot)) return;
    this.restsUntil = snapshot.observedAt + REST_MS;
    const what =
      tls.own === null ? "certificates end soon: makes new ones" : "has the nodes read the new certificate";
    void this.renewal.run(() => this.renew(what));
  }

  /**
   * The certificate that a node shows may be older than its file; clients and the proxy have files alone. The authority's own end is no matter of
   * renewal: everybody who trusts it would need the new one.
   */
  private endOfFiles({ observedAt }: Snapshot): number {
    if (observedAt - this.filesReadAt < REST_MS) return this.filesEnd;
    this.filesReadAt = observedAt;
    try {
      const found = (this.runtime.certificates() ?? []).filter(({ who }) => who !== "authority");
      this.filesEnd = Math.min(...found.map(({ until }) => until));
    } catch (error) {
      this.trouble.tell(explain(error));
    }
    return this.filesEnd;
  }

  private async renew(what: string): Promise<void> {
    this.log(what);
    const failed = await this.runCommand(
      this.topology,
      `${this.runtime.paths.logs}/certs-renew.log`,
      "certs",
      "renew",
    );
    if (failed === null) this.trouble.over();
    else this.trouble.tell(failed);
  }
}

function endShown({ nodes, sentinels }: Snapshot): number {
  return Math.min(...[...nodes, ...sentinels].map((each) => each.certificateUntil ?? Infinity));
}

/** Sentinels are restarted for it, one after the other: not while one is away, or somebody is at work. */
function isQuiet({ nodes, sentinels, master, operation, pause }: Snapshot): boolean {
  return (
    operation === null &&
    pause === null &&
    master !== null &&
    nodes.every(({ state, role, link }) => state === "up" && (role === "master" || link === "up")) &&
    sentinels.every(({ up }) => up)
  );
}
