import { keepRecordedImage } from "../../terminal/open-runtime.ts";
import { listEffectiveSettings } from "../../config/effective-config.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { renderTable } from "../../terminal/table.ts";
import { loadTopologyFromOptions } from "../../terminal/select-topology.ts";

/** Implements `vedette config show`: prints the value and origin of every configuration key. */
export async function runConfigShowCommand({ io, options }: Invocation): Promise<number> {
  const resolved = keepRecordedImage(loadTopologyFromOptions(options));
  const { topology } = resolved;
  const rows = listEffectiveSettings(resolved);
  const cells = rows.map(({ key, value, origin }) => [key, value, origin]);
  if (options.json) printJson(io, { schema: 1, cluster: topology.name, file: topology.file, config: rows });
  else io.out(renderTable(["KEY", "VALUE", "FROM"], cells).join("\n"));
  return 0;
}
