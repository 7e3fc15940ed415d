import type { Flush, FlushSight } from "../../operations/flush-all.ts";
import { table, right } from "./table.ts";
import type { Colours } from "./colours.ts";

/** The keys per database that `vedette flush-all` would delete. */
export function printFlushSight(cluster: string, { master, keys }: FlushSight, colours: Colours): string {
  if (Object.keys(keys).length === 0) return "";
  const rows = Object.entries(keys).map(([database, count]) => [database, count.toLocaleString("en-US")]);
  return [
    `${colours.bold(cluster)}  master ${master}`,
    "",
    ...table(["DATABASE", right("KEYS")], rows),
    "",
  ].join("\n");
}

export function printFlush({ cluster, master, deleted, replicas, ms }: Flush, colours: Colours): string {
  const total = Object.values(deleted).reduce((sum, count) => sum + count, 0);
  const late = replicas.filter((replica) => !replica.empty).map((replica) => replica.node);
  const lines = [
    `${total.toLocaleString("en-US")} keys of ${cluster} deleted through ${master}, after ${ms} ms`,
  ];
  if (late.length > 0) lines.push(colours.red(`not yet deleted on ${late.join(", ")}: vedette status`));
  else if (replicas.length > 0) lines.push(`${replicas.length} replicas have followed`);
  return [...lines, ""].join("\n");
}
