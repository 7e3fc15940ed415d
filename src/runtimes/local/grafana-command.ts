import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { buildGrafanaPasswordReset } from "../../render/monitoring/grafana-password.ts";
import type { FoundAuxServiceBinary } from "./aux-service-binaries.ts";

/**
 * Returns the command that applies the admin password, and then replaces itself with a local Grafana.
 * @param args the arguments that name Grafana's configuration
 */
export function buildGrafanaCommand(
  binary: FoundAuxServiceBinary,
  args: readonly string[],
  { dataDir, passwordFile }: { dataDir: string; passwordFile: string },
): string[] {
  const binDir = dirname(realpathSync(binary.path));
  const options = [...findHomeOption(dirname(binDir)), ...args];
  const cli = basename(binary.path) === "grafana" ? [binary.path, "cli"] : [join(binDir, "grafana-cli")];
  const script = `file=$0; ${buildGrafanaPasswordReset([...cli, ...options], dataDir)}; exec "$@"`;
  return ["sh", "-c", script, passwordFile, binary.path, ...binary.args, ...options];
}

/**
 * Returns `--homepath` for an installation under `prefix`, such as the tarball or Homebrew's. Without it, Grafana looks
 * for its files only around the working directory (`setHomePath`), unless a package's wrapper script passes the option.
 */
function findHomeOption(prefix: string): string[] {
  const home = [prefix, join(prefix, "share/grafana")].find((dir) =>
    existsSync(join(dir, "conf/defaults.ini")),
  );
  return home === undefined ? [] : [`--homepath=${home}`];
}
