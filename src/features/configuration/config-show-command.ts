import type { JsonHeader } from "../../base/json-header.ts";
import { keepRecordedImage } from "../../terminal/open-runtime.ts";
import { listEffectiveSettings, type EffectiveSettingRow } from "../../config/effective-config.ts";
import type { Invocation } from "../../terminal/command.ts";
import { printJson } from "../../terminal/io.ts";
import { renderTable } from "../../terminal/table.ts";
import { loadTopologyFromOptions } from "../../terminal/select-topology.ts";

/** The output of `vedette config show --json`. */
export interface EffectiveConfigJson extends JsonHeader {
  /** The absolute path of the configuration file, or null for the defaults. */
  file: string | null;
  config: EffectiveSettingRow[];
}

/** Implements `vedette config show`: prints the value and origin of every configuration key. */
export async function runConfigShowCommand({ io, options }: Invocation): Promise<number> {
  const resolved = keepRecordedImage(loadTopologyFromOptions(options));
  const { topology } = resolved;
  const rows = listEffectiveSettings(resolved);
  const cells = rows.map(({ key, value, origin }) => [key, value, origin]);
  if (options.json)
    printJson(io, {
      schema: 1,
      cluster: topology.name,
      file: topology.file,
      config: rows,
    } satisfies EffectiveConfigJson);
  else io.out(renderTable(["KEY", "VALUE", "FROM"], cells).join("\n"));
  return 0;
}
