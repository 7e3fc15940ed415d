import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { writesWords } from "../../operations/inspect/writes.ts";
import { clustersHere, topologyOf, type OtherCluster } from "../../runtimes/state/other-clusters.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { table } from "../print/table.ts";
import { runtimeNamed } from "../open-runtime.ts";
import { askVedette } from "../steward-child.ts";

import * as z from "zod";

export async function run({ io, options }: Invocation): Promise<number> {
  const clusters = await Promise.all(clustersHere().map(stateOf));
  if (options.json) json(io, { schema: 1, clusters });
  else if (clusters.length === 0) io.out("no cluster runs here: vedette up starts one");
  else {
    const columns = ["CLUSTER", "STATE", "DIRECTORY"];
    const rows = clusters.map(({ cluster, ok, state, directory }) => [
      cluster,
      ok === false ? io.colours.red(state) : state,
      directory,
    ]);
    io.out(table(columns, rows).join("\n"));
  }
  return clusters.every(({ ok }) => ok === true) ? 0 : 1;
}

/** The fields of `vedette status --json` that are needed. */
const Status = z.object({
  observedAt: z.string(),
  master: z.object({ node: z.string().nullable() }).nullable(),
  writes: z.object({
    ok: z.boolean().nullable(),
    reason: z.string().nullable(),
    since: z.string().nullable(),
    tookMs: z.number().nullable(),
  }),
});

/** In a process of its own: each has its own user, passwords and faults. */
async function stateOf(found: OtherCluster) {
  const { marker } = found;
  const file = topologyOf(found);
  const directory = dirname(file);
  const whose = {
    file: existsSync(file) ? file : null,
    runtime: runtimeNamed(marker.runtime),
    baseDir: directory,
  };
  try {
    const said = await askVedette(whose, "status", "--json");
    const { writes, master, observedAt } = Status.parse(JSON.parse(said));
    const since = writes.since === null ? null : Date.parse(writes.since);
    const more = writes.ok === true ? `master ${master?.node ?? "elsewhere"}` : (writes.reason ?? "");
    const state = `${writesWords({ ...writes, since }, Date.parse(observedAt))}, ${more}`;
    return { cluster: marker.name, directory, ok: writes.ok, state };
  } catch {
    // Another user's, or one whose topology another version of ours has written: its own words are long.
    const state = `cannot be looked at: vedette -f ${file} status tells why`;
    return { cluster: marker.name, directory, ok: null, state };
  }
}
