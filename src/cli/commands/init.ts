import { existsSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { UsageError, VedetteError } from "../../errors.ts";
import { createFile, writeWhole } from "../../operations/write-files.ts";
import { packageFile } from "../../runtimes/state/package-root.ts";
import { commentedTopology } from "../../topology/commented.ts";
import type { Invocation } from "../command.ts";
import type { Io } from "../io.ts";
import type { Options } from "../options.ts";

/** The words of `--security`, as a person is asked for them. The first is what Enter chooses, and what nobody is asked for. */
const CHOICES = {
  off: "anybody on this machine, without a password (security: off)",
  on: "clients with a password, over TLS; all that it needs is made (security: on)",
} as const;

export async function run({ io, options }: Invocation): Promise<number> {
  const shown = options.out ?? options.file ?? "vedette.yaml";
  const file = resolve(shown);
  const directory = dirname(file);
  if (!existsSync(directory)) {
    throw new VedetteError(`writing ${shown}: there is no directory ${directory}`, {
      next: `type \`mkdir -p ${directory}\``,
    });
  }
  const there = () =>
    new UsageError(`writing ${shown}: it is there already, and was not touched`, {
      next: "replace it with --force, or write elsewhere with --out FILE",
    });
  if (!options.force && existsSync(file)) throw there(); // before anything is asked
  const security = await chosenSecurity(io, options);
  if (security === null) {
    io.note("nothing was written");
    return 1;
  }
  const text = commentedTopology(schemaFrom(directory), security === "on");
  if (options.force) writeWhole(file, text);
  else if (!createFile(file, text)) throw there();
  const flag = shown === "vedette.yaml" ? "" : ` -f ${shown}`;
  io.out(
    `wrote ${shown}: every key with its default${security === "on" ? ", but security: on" : ""}. Edit it, then: vedette validate${flag} && vedette up${flag}`,
  );
  if (security === "on")
    io.out(`Connection details for your application, with code to paste: vedette connect-info${flag}`);
  return 0;
}

/** Null when the person cancels. */
async function chosenSecurity(io: Io, { security, yes }: Options): Promise<"on" | "off" | null> {
  if (security === "on" || security === "off") return security;
  if (security !== undefined)
    throw new UsageError(`reading --security ${security}: it is on or off`, {
      next: "other settings of security go into the file: docs/security.md",
    });
  if (!io.interactive || yes) return "off";
  const { askWhich } = await import("../prompts.ts");
  const answer = await askWhich("Who may use this Redis?", Object.values(CHOICES));
  if (answer === null) return null;
  return answer === CHOICES.on ? "on" : "off";
}

/** Where an editor finds the JSON Schema; only inside the project, since another machine has other paths. */
function schemaFrom(directory: string): string | null {
  const path = relative(directory, packageFile("schema/vedette.schema.json"));
  return path.startsWith("..") ? null : `./${path}`;
}
