import { VedetteError } from "../../base/errors.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { advise, shell } from "../../base/remedy.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import type { Topology } from "../../config/topology.ts";
import { HOST_USER } from "../../render/systemd/host-layout.ts";
import { getRecordFile } from "../../runtimes/control-plane/file-store.ts";
import { CLUSTER_ID_RECORD } from "../../runtimes/hosts/hosts-runtime.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import type { SshSession } from "./ssh-session.ts";

/** The part of a session that reads files. */
export type HostReader = Pick<SshSession, "host" | "run" | "formatLoginCommand">;

/** Root must not open a file that the user `vedette` can replace. */
export const AS_HOST_USER = `setpriv --reuid ${HOST_USER} --regid ${HOST_USER} --clear-groups --no-new-privs --reset-env`;

// A login script may print other text before these lines.
const MISSING_LINE = "vedette-file-missing";
const CONTENT_LINE = "vedette-file-content";

/** Root looks for the file, because a new host lacks Vedette's user. `test -e` would report every error as a missing file. */
const READ_SCRIPT = `case $(LC_ALL=C ls -d "$0" 2>&1) in *': No such file or directory'*) echo ${MISSING_LINE} ;;
*) echo ${CONTENT_LINE}; exec ${AS_HOST_USER} cat "$0" ;; esac`;

/**
 * Returns the text of a file in a host's state directory, or null if the host reports that it does not exist.
 *
 * @param path an absolute path
 * @throws {VedetteError} after any other failure, because the file may exist
 */
export async function readOptionalHostFile(session: HostReader, path: string): Promise<string | null> {
  const action = `reading ${path}`;
  const next = `log in with \`${session.formatLoginCommand()}\`, make the file readable for the user ${HOST_USER}, and run the command again`;
  const output = await session.run(action, ["sh", "-c", READ_SCRIPT, path]).catch((error: unknown) => {
    // A failure of ssh or sudo has its own remedy.
    throw error instanceof VedetteError && error.remedy === null
      ? new VedetteError(error.message, { next })
      : error;
  });
  const start = output.indexOf(`${CONTENT_LINE}\n`);
  if (start !== -1) return output.slice(start + CONTENT_LINE.length + 1);
  if (output.endsWith(`${MISSING_LINE}\n`)) return null;
  throw new VedetteError(`host ${session.host.name}: ${action}: the host returned no result`, {
    next: `check that \`${session.formatLoginCommand()}\` can run commands`,
  });
}

/**
 * Returns the cluster ID in a host's state directory, or null if no cluster has been started there.
 *
 * @throws {VedetteError} if the file cannot be read, or has no ID
 */
export async function readClusterId(
  session: HostReader,
  { name, stateDir }: Pick<Topology, "name" | "stateDir">,
): Promise<string | null> {
  const file = getRecordFile(stateDir, CLUSTER_ID_RECORD.name);
  const text = await readOptionalHostFile(session, file);
  if (text === null) return null;
  const id = CLUSTER_ID_RECORD.schema.safeParse(tryParseJson(text)).data?.id;
  if (id) return id;
  throw new VedetteError(
    `host ${session.host.name}: ${file} is damaged, so it is unknown which cluster the host belongs to`,
    {
      next: advise`run ${shell`sudo vedette-${name} up`} on that host, which restores the file, and run this command again`,
    },
  );
}

/**
 * Returns the standby records of the hosts that have one. A damaged record is no error, because `up` repairs it.
 *
 * @throws {VedetteError} if a file cannot be read
 */
export async function readStandbyRecords(
  hosts: readonly { session: HostReader }[],
  { stateDir }: Pick<Topology, "stateDir">,
): Promise<(StandbyRecord | "damaged")[]> {
  const file = getRecordFile(stateDir, STANDBY_RECORD.name);
  const texts = await Promise.all(hosts.map(({ session }) => readOptionalHostFile(session, file)));
  return texts
    .filter((text) => text !== null)
    .map((text) => STANDBY_RECORD.schema.safeParse(tryParseJson(text)).data ?? "damaged");
}
