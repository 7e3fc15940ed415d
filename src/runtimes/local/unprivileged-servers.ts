import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { VedetteError } from "../../base/errors.ts";
import { LOCAL_SERVER_UID } from "../../config/server-user.ts";
import { listAllNodes, type Topology } from "../../config/topology.ts";
import { getServerEnv } from "../shared/os/child-environment.ts";

// When root runs a local cluster, its servers run as LOCAL_SERVER_UID. assets/lib/server-user.sh does this for the nodes.

/** Runs the command that follows it as the servers' user. */
export const AS_SERVER_USER = `setpriv --reuid ${LOCAL_SERVER_UID} --regid ${LOCAL_SERVER_UID} --clear-groups --no-new-privs`;

/** The directives that name a file which the server opens by its path. Vedette's own TLS files are copied instead. */
const READ_FILE_DIRECTIVE = /^(?:loadmodule|aclfile|tls-.*-(?:file|dir))$/;
const SENTINEL_SCRIPT_OPTION = /^(?:notification|client-reconfig)-script$/;

const CHECK_ACCESS_SCRIPT = `while [ $# -gt 0 ]; do test "$1" "$2" || echo "$2"; shift 2; done`;

/**
 * Checks that the servers' user can run `server`, and can use the files that the directives name.
 * @throws {VedetteError} naming the cause; nothing was changed
 */
export function assertServerUserCanStart(topology: Topology, server: string): void {
  const activity = `running the servers as the unprivileged uid ${LOCAL_SERVER_UID} instead of root`;
  const version = runAsServerUser([server, "--version"]);
  if (version.status !== 0)
    throw new VedetteError(`${activity}: ${version.stderr.trim().split("\n")[0]}; nothing was changed`, {
      next: "run Vedette as an ordinary user; or install setpriv (Linux only, package util-linux), and put the server and its libraries where every user can read them",
    });
  const checks = listFileChecks(topology);
  if (checks.length === 0) return;
  const [denied] = runAsServerUser(["sh", "-c", CHECK_ACCESS_SCRIPT, "sh", ...checks]).stdout.split("\n");
  if (denied)
    throw new VedetteError(`${activity}: that user has no access to ${denied}; nothing was changed`, {
      next: `give uid ${LOCAL_SERVER_UID} access to that path and the directories above it, or name another path`,
    });
}

function runAsServerUser(command: readonly string[]): {
  status: number | null;
  stdout: string;
  stderr: string;
} {
  const args = ["-c", `exec ${AS_SERVER_USER} "$@"`, "sh", ...command];
  return spawnSync("/bin/sh", args, { cwd: "/", env: getServerEnv(), encoding: "utf8" });
}

/** Returns pairs of a `test` operator and an existing path. The config dry run reports a missing file. */
function listFileChecks(topology: Topology): string[] {
  const checks = listAllNodes(topology).flatMap(({ directives }) =>
    directives.flatMap(({ name, args: [first = "", , script = ""] }): [string, string][] => {
      if (READ_FILE_DIRECTIVE.test(name)) return [["-r", first]];
      if (name === "unixsocket") return [["-w", dirname(first)]];
      return name === "sentinel" && SENTINEL_SCRIPT_OPTION.test(first) ? [["-x", script]] : [];
    }),
  );
  return checks.filter(([, path]) => path.startsWith("/") && existsSync(path)).flat();
}

/** Returns a working copy with the real `dir`, which assets/lib/server-user.sh has moved into a comment. */
export function restoreDirDirective(conf: string | null): string | null {
  return conf?.replace(/^# (dir .*)\ndir \.\/$/m, "$1") ?? null;
}
