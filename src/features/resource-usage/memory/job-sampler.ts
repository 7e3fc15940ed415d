import {
  getGroupId,
  JOB_FRAMEWORKS,
  type JobSample,
  type KeyGroup,
} from "../../../cluster/key-groups/key-census.ts";
import type { KeyGrouper } from "../../../cluster/key-groups/key-grouper.ts";
import type { RedisConnection } from "../../../redis/connection.ts";
import type { ScannedKey } from "./measure-keys.ts";

/** A group with a twentieth of the data gets 50 samples. */
const SAMPLE_COUNT = 1_000;

/**
 * Returns for each hash the framework whose job it is, and 1 if it has finished. The field names are those of `storeJob` and
 * `moveToFinished` in BullMQ, and of `Job.to_dict` in RQ. No value leaves the server.
 *
 * Each `MEMORY USAGE` of an existing key goes with exactly two lookups (see `render/monitoring/census-commands.ts`).
 */
const READ_JOBS_SCRIPT = `
local FINISHED, jobs = {finished = 1, failed = 1, stopped = 1, canceled = 1}, {}
for index, key in ipairs(KEYS) do
  jobs[index] = {'', 0}
  if redis.call('MEMORY', 'USAGE', key, 'SAMPLES', '1') and redis.call('TYPE', key).ok == 'hash' then
    local job = redis.call('HMGET', key, 'timestamp', 'opts', 'finishedOn', 'origin', 'created_at', 'status')
    if job[1] and job[2] then jobs[index] = {'BullMQ', job[3] and 1 or 0}
    elseif job[4] and job[5] and job[6] then jobs[index] = {'RQ', FINISHED[job[6]] or 0} end
  end
end
return jobs`;

interface Sample extends Pick<ScannedKey, "database" | "type" | "name"> {
  framework: string;
  isFinished: boolean;
}

/** Finds out whether groups of hashes are jobs, and whether those wait or have finished. The two need different cures. */
export class JobSampler {
  private readonly samples: Sample[] = [];
  private bytesSinceSample = 0;

  /** @param dataBytes the size of all keys. A hash's chance to be sampled grows with its share of that. */
  constructor(private readonly dataBytes: number) {}

  /**
   * Samples the keys of one step of the census.
   * @param records the reply that the keys were parsed from
   * @throws {RedisError} if the node does not run the script
   */
  async sample(redis: RedisConnection, keys: readonly ScannedKey[], records: Buffer): Promise<void> {
    const selected = keys.filter(({ type, bytes }) => {
      if (type !== "hash") return false;
      this.bytesSinceSample += bytes;
      if (this.bytesSinceSample < this.dataBytes / SAMPLE_COUNT) return false;
      this.bytesSinceSample %= this.dataBytes / SAMPLE_COUNT;
      return true;
    });
    // The limit applies if the data grows during the census.
    if (selected.length === 0 || this.samples.length > 2 * SAMPLE_COUNT) return;
    const names = selected.map(({ nameStart, nameEnd }) => records.subarray(nameStart, nameEnd));
    const jobs = (await redis.call("EVAL_RO", READ_JOBS_SCRIPT, names.length, ...names)) as [
      string,
      number,
    ][];
    for (const [index, { database, type, name }] of selected.entries()) {
      const [framework = "", finished] = jobs[index] ?? [];
      this.samples.push({ database, type, name, framework, isFinished: finished === 1 });
    }
  }

  /** Adds `jobs` to each group whose samples are mostly jobs. */
  annotate(groups: readonly KeyGroup[], grouper: KeyGrouper): KeyGroup[] {
    const byGroup = Map.groupBy(this.samples, (each) =>
      getGroupId({ ...each, pattern: grouper.findPattern(each) }),
    );
    return groups.map((group) => {
      const jobs = summarizeSamples(byGroup.get(getGroupId(group)) ?? []);
      return jobs === null ? group : { ...group, jobs };
    });
  }
}

function summarizeSamples(samples: readonly Sample[]): JobSample | null {
  for (const framework of JOB_FRAMEWORKS) {
    const jobs = samples.filter((each) => each.framework === framework);
    if (jobs.length > samples.length / 2)
      return { framework, finishedShare: jobs.filter(({ isFinished }) => isFinished).length / jobs.length };
  }
  return null;
}
