import { UsageError } from "../errors.ts";
import { parseDuration } from "../topology/units.ts";

/** All options of all commands, as commander names them. A command reads only those it declares. */
export interface CliOptions {
  file?: string;
  /** `drill` takes a file. */
  json?: boolean | string;
  yes?: boolean;
  runtime?: string;
  dryRun?: boolean;
  force?: boolean;
  /** `--force-master NODE` of `up`, or the flag of `start`. */
  forceMaster?: string | boolean;
  /** False with --no-steward. */
  steward?: boolean;
  watch?: boolean | string;
  role?: string;
  fault?: string;
  to?: string;
  follow?: boolean;
  /** `--for DURATION` of `pause`. */
  for?: string;
  reason?: string;
  expired?: boolean;
  /** False with --no-keep. */
  keep?: boolean;
  all?: boolean;
  allAtOnce?: boolean;
  serving?: boolean;
  wait?: string;
  lines?: string;
  since?: string;
  failovers?: boolean;
  section?: string;
  out?: string;
  /** Of `render`. */
  program?: boolean;
  kubeVersion?: string;
  allowScripts?: boolean;
  /** Of `init`. */
  security?: string;
  /** A flag, or the addresses of `adopt`. */
  replicas?: boolean | string;
  requests?: string;
  clients?: string;
  dataSize?: string;
  pipeline?: string;
  tests?: string;
  /** Of `alerts`. */
  test?: boolean;
  print?: boolean;
  /** The flag of `service`, or `--user NAMES` of `rotate password`. */
  user?: boolean | string;
  raw?: boolean;
  list?: boolean;
  /** Of `console`. */
  port?: string;
  newPassword?: boolean;
  /** `--accept NAMES` of `adopt` and `upgrade`. */
  accept?: string;
  /** Of `adopt`. */
  back?: boolean;
  finish?: boolean;
  sentinels?: string;
  standIn?: boolean;
  runs?: string;
  report?: string;
  sandbox?: boolean;
  /** `--from NODE` of `backup`. */
  from?: string;
  full?: boolean;
  cron?: boolean;
  undo?: boolean;
  scheduled?: boolean;
  /** `--identity FILE`. */
  identity?: string;
  apply?: boolean;
  /** Of `restore`. */
  commit?: boolean;
  rollback?: boolean;
  resume?: boolean;
  look?: boolean;
  toTime?: string;
  /** Of `drill`. */
  through?: string;
  /** Of `support-bundle`. */
  output?: string;
  /** Of `doctor`. */
  fix?: boolean;
  production?: boolean;
  /** Of `metrics`. */
  prefixes?: boolean;
  /** Of `connect-info`. */
  client?: string;
  node?: string;
  parallel?: string;
  keepExpired?: boolean;
  ignoreCapacity?: boolean;
  /** Of `backup list`. */
  skipHidden?: boolean;
  into?: string;
  /** Of `lost-writes`. */
  values?: boolean;
  export?: string;
  forget?: boolean;
}

/** `--wait`: ms; null without it. @throws UsageError for what is no duration */
export function parseWaitOption({ wait }: CliOptions): number | null {
  const ms = wait === undefined ? null : parseDuration(wait);
  if (wait === undefined || ms !== null) return ms;
  throw new UsageError(`reading --wait ${wait}: it is no duration`, { next: "such as --wait 60s" });
}
