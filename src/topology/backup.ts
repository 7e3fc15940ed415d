import { Cron } from "croner";
import * as z from "zod";
import {
  withoutDefault,
  choice,
  duration,
  file,
  flag,
  optional,
  plain,
  required,
  whole,
  type Key,
} from "./keys.ts";
import type { DirectiveSet } from "./profiles.ts";
import { parseS3Url, s3Url, type S3Settings } from "./s3-url.ts";
import { section, type ValuesOf } from "./sections.ts";
import { must, text, yesNo } from "./shapes.ts";
import { orNull } from "../errors.ts";

export const COMPRESSIONS = ["gzip", "none"] as const;
export type Compression = (typeof COMPRESSIONS)[number];

/** Of the seed: a day of hours, a week of days, a month of weeks, a year of months. */
export const KEEP = { hourly: 24, daily: 7, weekly: 4, monthly: 12 };
/** How many backups are kept of each kind: the newest of each of the last so many hours, days, weeks and months. */
export type Keep = typeof KEEP;

function cron(what: string, example: string) {
  const shape = () => text(`a cron expression such as "${example}"`, isSchedule);
  return optional(shape, "never", `${what}: a cron expression`);
}

/** Five fields, as cron has them: seconds would have a backup made every second. */
function isSchedule(expression: string): boolean {
  if (expression.trim().split(/\s+/).length !== 5) return false;
  return orNull(() => new Cron(expression, { paused: true }).nextRun()) !== null;
}

function isTimeZone(name: string): boolean {
  const known = orNull(() => new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone);
  return known !== null && known !== "";
}

const recipients = () =>
  z.array(
    text("an age recipient, which begins with age1", /^age1[0-9a-z]+$/),
    must("be a list of age recipients"),
  );

const s3 = section(
  {
    url: required(
      () => text("s3://bucket or s3://bucket/folder", (url) => parseS3Url(url) !== null),
      "s3://bucket or s3://bucket/folder, in place of backupDir",
    ),
    endpoint: withoutDefault(
      () => text("a link that begins with http", /^https?:\/\/\S+$/),
      "Of a server other than Amazon's",
      (endpoint) => endpoint ?? "Amazon's",
    ),
    region: withoutDefault(
      () => z.string(must("be a region such as eu-central-1")),
      "eu-central-1",
      (region) => region ?? "as the environment says",
    ),
    pathStyle: withoutDefault(yesNo, "endpoint/bucket instead of bucket.endpoint; true with an endpoint"),
  },
  "A bucket for backups; credentials come from the environment or an AWS profile",
);

const bucket: Key<S3Settings | null> = {
  shape: () => s3.shape(),
  read(written, path, values) {
    if (written == null) return null;
    const { url, endpoint, region, pathStyle } = s3.read(written, path, values);
    const place = parseS3Url(url);
    return place && { ...place, endpoint, region, pathStyle: pathStyle ?? endpoint !== null };
  },
  rows: (value, path) => (value === null ? [[path, "none"]] : s3.rows({ ...value, url: s3Url(value) }, path)),
};

export type BackupSettings = ValuesOf<typeof KEYS>;

const KEYS = {
  /** A bucket in place of `backupDir`. */
  s3: bucket,
  compression: choice(COMPRESSIONS, "gzip"),
  recipients: plain<string[]>(
    recipients,
    [],
    "age recipients for whom backups are encrypted; none",
    (given) => given.join(", ") || "none",
  ),
  identityFile: file("age identities, to open encrypted backups"),
  keep: section(
    {
      hourly: whole(0, 10_000, KEEP.hourly),
      daily: whole(0, 10_000, KEEP.daily),
      weekly: whole(0, 10_000, KEEP.weekly),
      monthly: whole(0, 10_000, KEEP.monthly),
    },
    "The newest backup of each of the last so many hours, days, weeks and months",
  ),
  schedule: cron("When the steward makes a backup", "0 2 * * *"),
  drill: cron("When the steward drills a restore in a sandbox", "0 3 1 * *"),
  timeZone: optional(
    () => text("a time zone such as Europe/Berlin", isTimeZone),
    "this machine's",
    "Of the schedule",
  ),
  jitterMs: duration("jitter", "1m", "Up to so much later than the schedule says"),
  pointInTime: flag(false, "Archive append-only files as they grow, for vedette restore --to-time"),
  archiveEveryMs: duration("archiveEvery", "1m", "How often: no more than that is lost with all machines"),
  archiveKeepMs: duration("archiveKeep", "7d", "How far back the archive reaches"),
};

/** How backups are made and kept. */
export const BACKUP = section(KEYS, "How backups are made and kept");

/** Without the times in it nobody could say how far of an append-only file to go. */
export function archiveDirectives({ pointInTime }: BackupSettings): DirectiveSet {
  return pointInTime ? { "aof-timestamp-enabled": [["yes"]] } : {};
}
