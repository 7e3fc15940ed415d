import { rmSync } from "node:fs";
import { join } from "node:path";
import { POD_NODE, POD_STANDBY_RECORD } from "../../render/kubernetes/pod-paths.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import type { Topology } from "../../config/topology.ts";
import { readText, replaceFile } from "../../state/state-files.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import type { RunningPeer } from "./running-peers.ts";
import { selectStandbyMarker } from "./standby-marker-decision.ts";

/** Writes or deletes the file that makes the pod's node start as part of a standby. */
export function updateStandbyMarker({ standby }: Topology, peers: readonly RunningPeer[]): void {
  const file = join(POD_NODE, "standby");
  const marker = selectStandbyMarker({
    of: standby?.of ?? null,
    marker: readText(file) ?? "",
    record:
      STANDBY_RECORD.schema.safeParse(tryParseJson(readText(POD_STANDBY_RECORD) ?? "null")).data ?? null,
    hasMaster: peers.some(({ hasMaster }) => hasMaster),
  });
  if (marker === "") rmSync(file, { force: true });
  else replaceFile(file, marker);
}
