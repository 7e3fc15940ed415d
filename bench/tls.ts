import { tlsArguments } from "../src/render/start-facts.ts";
import { tlsFilesOf } from "../src/topology/security.ts";
import { figure, type Figure } from "./figures.ts";
import { Managed } from "./managed.ts";
import type { Bench } from "./scratch.ts";
import { CASES, takeTurns, type Side } from "./throughput.ts";

/** What TLS costs: the same cluster with it and without, clients, replicas and Sentinels included. */
export async function tls(bench: Bench): Promise<Figure[]> {
  const [secured, plain] = [await started(bench, "security: { tls: on }"), await started(bench, "")];
  const figures: Figure[] = [];
  for (const each of CASES) {
    const [ours = [], theirs = []] = await takeTurns(bench, each, [secured, plain]);
    const what = `${each.test.toUpperCase()}, ${each.pipeline === 1 ? "not pipelined" : `${each.pipeline} a round trip`}`;
    figures.push(figure("tls", what, "requests/s", ours, { other: { what: "plain text", samples: theirs } }));
    bench.note(`${what}: ${(figures.at(-1)?.ratio ?? NaN).toFixed(3)} of plain text`);
  }
  return figures;
}

async function started({ scratch }: Bench, keys: string): Promise<Side> {
  const managed = await Managed.create(scratch, {}, keys);
  await managed.timed("up");
  const { security } = managed.topology;
  const args = security.tls === null ? [] : tlsArguments(tlsFilesOf(security.tls, "client"));
  return { port: managed.masterPort, access: managed.context().access, args };
}
