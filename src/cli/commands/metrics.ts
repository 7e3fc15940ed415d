import { keyPrefixes } from "../../operations/examine/key-sample.ts";
import { keyFigures } from "../../operations/monitoring/key-figures.ts";
import type { Invocation } from "../command.ts";
import { json } from "../io.ts";
import { open } from "../open.ts";
import { printKeyFigures, printPrefixes } from "../print/key-figures.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const ctx = open(io, options, (line) => io.note(line));
  if (options.prefixes === true) {
    const found = await keyPrefixes(ctx);
    if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, ...found });
    else io.out(printPrefixes(found, io.colours));
    return 0;
  }
  const figures = await keyFigures(ctx);
  if (options.json) json(io, { schema: 1, cluster: ctx.topology.name, ...figures });
  else io.out(printKeyFigures(figures, io.colours));
  return figures.nodes.some(({ role }) => role !== null) ? 0 : 1;
}
