import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

/** A patch that breaks Vedette on purpose. The other fields come from `NAME: VALUE` lines before the diff. */
export interface SeededDefect {
  name: string;
  file: string;
  /** `Breaks`: the checker must report one of these rules, so that an unrelated failure does not count. */
  rules: string[];
  /** `Mode`: the mode of the harness that detects it. */
  mode: string;
  /** `FAULTS_*`: these variables only save time, by selecting a part of the ordinary trials. */
  env: Record<string, string>;
}

/** Reads the patches in this directory. */
export function listSeededDefects(): SeededDefect[] {
  const files = readdirSync(import.meta.dirname).filter((name) => name.endsWith(".patch"));
  return files.map((name) => {
    const file = join(import.meta.dirname, name);
    const fields = [...readFileSync(file, "utf8").matchAll(/^(\w+): (.*)$/gm)].map(
      ([, key, value]) => [key!, value!] as const,
    );
    const { Breaks: rules = "", Mode: mode = "", ...env } = Object.fromEntries(fields);
    return { name: basename(name, ".patch"), file, rules: rules.split(" "), mode, env };
  });
}
