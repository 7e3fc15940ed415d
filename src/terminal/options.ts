import { UsageError } from "../base/errors.ts";
import { parseDuration } from "../base/units.ts";

/**
 * The options of all commands, under the property names that commander derives from the flags. A command
 * reads only the options that it declares.
 */
export interface CliOptions {
  file?: string;
  /** A flag, except for `drill`, which accepts a file name. */
  json?: boolean | string;
  yes?: boolean;
  runtime?: string;
  /** The names of the hosts that an operation may ignore. */
  excludeHost?: string[];
  dryRun?: boolean;
  /** The impacts that the user confirmed in the console, one per line. */
  confirmed?: string;
  /** Reports progress on stderr even with `--json`. */
  progress?: boolean;
  force?: boolean;
  /** A node name for `up --force-master NODE`, or a flag for `start`. */
  forceMaster?: string | boolean;
  /** False with `--no-supervisor`. */
  supervisor?: boolean;
  watch?: boolean | string;
  role?: string;
  fault?: string;
  to?: string;
  /** Used by `switchover`. */
  at?: string;
  cancel?: boolean;
  ifDue?: boolean;
  follow?: boolean;
  /** The duration of `pause --for DURATION`. */
  for?: string;
  reason?: string;
  expired?: boolean;
  /** False with `--no-keep`. */
  keep?: boolean;
  all?: boolean;
  allAtOnce?: boolean;
  reboot?: boolean;
  /** The part of `restart --reboot` that the workstation asks a host to run. */
  rebootPhase?: "plan" | "drain" | "rejoin";
  /** Passed by the workstation to `restart` on a host. */
  evictionChecked?: boolean;
  serving?: boolean;
  wait?: string;
  lines?: string;
  since?: string;
  failovers?: boolean;
  events?: boolean;
  section?: string;
  out?: string;
  /** Used by `init`. */
  security?: string;
  /** A flag, except for `adopt`, where it lists replica addresses. */
  replicas?: boolean | string;
  requests?: string;
  clients?: string;
  dataSize?: string;
  pipeline?: string;
  tests?: string;
  /** Used by `alerts`. */
  test?: boolean;
  print?: boolean;
  /** A flag for `service`, or the user names of `rotate password --user NAMES`. */
  user?: boolean | string;
  raw?: boolean;
  list?: boolean;
  /** Used by `console`. */
  port?: string;
  newPassword?: boolean;
  /** The comma-separated risk names of `--accept NAMES`, used by `adopt`, `upgrade` and `up`. */
  accept?: string;
  /** Used by `adopt`. */
  sentinels?: string;
  /** Used by `up`. */
  recover?: boolean;
  runs?: string;
  report?: string;
  sandbox?: boolean;
  /** The source node of `backup --from NODE`. */
  from?: string;
  fromSecret?: boolean;
  full?: boolean;
  cron?: boolean;
  undo?: boolean;
  scheduled?: boolean;
  /** The age identity file of `--identity FILE`, used to decrypt backups. */
  identity?: string;
  apply?: boolean;
  /** Used by `up`, `adopt`, `rotate` and `restore`. */
  commit?: boolean;
  /** Used by `upgrade`, `adopt` and `restore`. */
  rollback?: boolean;
  /** Used by `restore`. */
  resume?: boolean;
  inspect?: boolean;
  toTime?: string;
  /** Used by `drill`. */
  through?: string;
  /** Used by `support-bundle`. */
  output?: string;
  /** Used by `doctor`. */
  fix?: boolean;
  production?: boolean;
  /** Used by `connect-info`. */
  client?: string;
  node?: string;
  parallel?: string;
  keepExpired?: boolean;
  ignoreCapacity?: boolean;
  /** Used by `backup list`. */
  skipHidden?: boolean;
  into?: string;
  /** Used by `lost-writes`. */
  values?: boolean;
  export?: string;
  delete?: boolean;
}

/**
 * Returns the duration of `--wait` in ms, or null if the option is absent.
 * @throws UsageError if the value is not a duration
 */
export function parseWaitOption({ wait }: CliOptions): number | null {
  const ms = wait === undefined ? null : parseDuration(wait);
  if (wait === undefined || ms !== null) return ms;
  throw new UsageError(`parsing --wait ${wait}: not a valid duration`, {
    next: "use a value such as --wait 60s",
  });
}
