import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { matchesPattern } from "../../base/untrusted-names.ts";
import type { JobSample, KeyGroup } from "./key-census.ts";
import { hasDominantKey } from "../resources/memory-culprits.ts";

/** More workers would only turn waiting jobs into finished ones, which take as much memory. */
const FINISHED_JOB_CURES: Record<JobSample["framework"], string> = {
  BullMQ:
    'remove the finished jobs with queue.clean(0, 0, "completed") and queue.clean(0, 0, "failed"), and set removeOnComplete and removeOnFail',
  RQ: "delete the jobs in the queue's finished_job_registry and failed_job_registry, and lower result_ttl and failure_ttl",
};

const DELETE_OLD_KEYS = "delete the old ones as docs/runbooks/memory-full.md shows";

/** The keys in which other frameworks keep finished work. A consumer does not drain them. */
const FINISHED_WORK_CURES = [
  {
    pattern: "*celery-task-meta-*",
    type: "string",
    cure: `set Celery's ignore_result or lower its result_expires, because these are results of finished tasks; that affects only new results, so ${DELETE_OLD_KEYS}`,
  },
  {
    // https://github.com/celery/kombu/issues/294
    pattern: "*.reply.celery.pidbox",
    type: "list",
    cure: `start Celery's workers with --without-mingle, and run its inspect commands less often, because these are unread replies to control commands; they never expire, so ${DELETE_OLD_KEYS}`,
  },
  {
    pattern: "rq:results:*",
    type: "stream",
    cure: `lower RQ's result_ttl and failure_ttl, because these are results of finished jobs; that affects only new results, so ${DELETE_OLD_KEYS}`,
  },
  {
    pattern: "dead",
    type: "zset",
    cure: "if these are Sidekiq's dead jobs, remove them with Sidekiq::DeadSet.new.clear and lower dead_max_jobs",
  },
];

/**
 * Returns what to do about a group of keys that fills the memory. A pattern also matches the keys of other groups, so only a
 * complete name gets a command that deletes.
 */
export function getKeyGroupCure(group: KeyGroup): Advice {
  const { database, pattern, type, bytes, bytesWithoutTtl, bytesWithFieldTtl, jobs } = group;
  if (jobs !== undefined && !hasDominantKey(group)) return getJobCure(jobs);
  const known = FINISHED_WORK_CURES.find(
    (each) => each.type === type && matchesPattern(each.pattern, pattern),
  );
  if (known !== undefined)
    return pattern.includes("*") ? advise`${known.cure}; ${adviseOnListing(group)}` : known.cure;
  const isExpiring = bytesWithoutTtl < bytes / 2;
  const hasExpiringFields = bytesWithFieldTtl >= bytes / 2;
  const shortenTtl = `make the application shorten the TTL of these ${hasExpiringFields ? "fields" : "keys"}, or write fewer of them`;
  const stopGrowth = hasExpiringFields ? shortenTtl : describeStoppingGrowth(type);
  if (!pattern.includes("*"))
    return advise`${stopGrowth}; only if its data may be lost, delete it with ${vedette`connect-master -- -n ${database} UNLINK ${pattern}`}`;
  if (hasDominantKey(group))
    return advise`${stopGrowth}; only if its data may be lost, delete it with UNLINK (${vedette`top`} shows its full name among the largest keys)`;
  const change = isExpiring
    ? shortenTtl
    : `if these keys are waiting jobs, start or add workers; otherwise, make the application delete them or set a TTL, and ${DELETE_OLD_KEYS}`;
  return advise`${change}; ${adviseOnListing(group)}`;
}

function getJobCure({ framework, finishedShare }: JobSample): string {
  const finished = FINISHED_JOB_CURES[framework];
  if (finishedShare >= 0.8) return finished;
  return `start or add workers for the waiting jobs; ${finishedShare > 0.2 ? "also" : "to free their memory,"} ${finished}`;
}

function describeStoppingGrowth(type: string): string {
  const stop = "stop the client that adds to this key";
  // Reading a stream removes no entry, and trimming it frees neither its consumers nor their pending entries.
  if (type === "stream")
    return `${stop}, or trim it with XTRIM, make its consumers acknowledge their pending entries (XACK), and remove unused consumers that have none (XGROUP DELCONSUMER)`;
  return type === "list" || type === "zset" ? `${stop}, or start its consumers` : stop;
}

function adviseOnListing({ database, pattern, type }: KeyGroup): Advice {
  // A pattern without a word would list the whole database.
  return /\p{L}/u.test(pattern)
    ? advise`list them with ${vedette`connect --role replica -- -n ${database} --no-raw --scan --pattern ${pattern}`}`
    : advise`their names have no fixed word, so look at a few with ${vedette`connect --role replica -- -n ${database} --no-raw SCAN 0 TYPE ${type} COUNT 100`}`;
}
