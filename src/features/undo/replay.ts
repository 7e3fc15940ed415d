import { join } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import type { Release } from "../../cluster/versions/version-compatibility.ts";
import type { AofScanner } from "../../data/commands/aof-scanner.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../redis/connection.ts";
import { getServerInfo, getStatsInfo } from "../../redis/info.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { createAofDirectory } from "../../data/scratch/aof-directory.ts";
import { assertLocalFreeSpace } from "../../data/store/free-space.ts";
import { DamagedBackupError } from "../../data/store/checked-download.ts";
import { getDatabaseCount } from "../../data/scratch/load-settings.ts";
import { DataLoadRejectedError, withScratchServer } from "../../data/scratch/scratch-server.ts";
import { SCRATCH_COMMAND_NAMES } from "../../data/scratch/hidden-commands.ts";
import { sendBatch, sendBatchOrThrow } from "../../data/keys/key-batches.ts";
import { checkRdbIntegrity } from "../../data/scratch/rdb-integrity.ts";
import { ArchiveFollower, type ArchiveRequest } from "./archive-follower.ts";
import { createWriteScanner, type ArchivedWrite } from "./archived-writes.ts";
import { getCommandWord } from "../../data/commands/command-kinds.ts";
import { formatUndoMarker } from "./earlier-undos.ts";
import { ReplayPlanner, type PlannerOptions, type ReplaySink, type ScriptCall } from "./replay-planner.ts";
import { renderReplayScript, REPLAY_FUNCTION } from "./script/replay-script.ts";
import type { Acceptance } from "./skip-reasons.ts";

export interface ReplayRequest extends ArchiveRequest {
  table: RedisCommandTable;
  accepted: readonly Acceptance[];
  /** The database that gets the values from before the selected writes, or null to repair the keys in place. */
  intoDb: number | null;
  onPhase: (phase: "reading" | "loading") => void;
}

/** What the replay needs besides the commands that read and write data. Its AOF is checked to contain no others. */
const REPLAY_COMMANDS = ["CONFIG", "COMMAND", "MEMORY"];
/** The default of Redis. The archive can be older than a lower setting. */
const MIN_DATABASE_COUNT = 16;

type OtherUndos = Pick<PlannerOptions, "earlierUndos" | "replacedUndos">;

/** The archive in a temporary server, replayed both with and without the selected writes. */
export class Replay {
  /** The temporary server's database for the values that it compares. Each of the cluster's has a second one before it. */
  readonly workDb: number;
  readonly planner: ReplayPlanner;
  private readonly script: string;
  private readonly scanner: AofScanner;
  private readonly marker: string;
  /** True once this process changes keys. It tells the script about those itself. */
  private isRepairing = false;
  private sink: ReplaySink = { call: () => {}, run: () => {} };

  constructor(
    private readonly request: ReplayRequest,
    readonly follower: ArchiveFollower,
    readonly others: OtherUndos,
  ) {
    const { ctx, filter, action, table, accepted, intoDb } = request;
    const databaseCount = Math.max(MIN_DATABASE_COUNT, getDatabaseCount(ctx.topology.redis.nodes[0]));
    const isCopy = intoDb !== null;
    this.marker = formatUndoMarker(filter);
    this.workDb = 2 * databaseCount;
    this.script = renderReplayScript({ databaseCount, accepted, isCopy });
    const refusal = { action, next: follower.alternative };
    this.planner = new ReplayPlanner({ filter, ...others, databaseCount, isCopy, refusal });
    this.scanner = createWriteScanner(
      table,
      (writes) => {
        if (!this.isRepairing || writes.at(-1)?.marker !== this.marker) this.planner.plan(writes, this.sink);
      },
      (marker) => this.planner.noteMarker(marker),
    );
  }

  /** Yields the AOF that the server loads after the base file. */
  async *encodeAof(): AsyncGenerator<Buffer> {
    const encoder = new AofEncoder();
    yield encodeRespCommand(["FUNCTION", "LOAD", "REPLACE", this.script]);
    for await (const _ of this.scanNewCommands(encoder)) yield encoder.take();
  }

  /** Archives the latest writes, and applies those that concern the tracked keys. Throws if the archive has a gap. */
  async catchUp(scratch: RedisConnection): Promise<void> {
    await this.follower.refresh();
    const commands: RedisCommand[] = [];
    let selectedDb: number | null = null;
    const sink: ReplaySink = {
      call: (call) => commands.push(toCommand(call)),
      run: ({ name, db, command: { argv } }, isTracked) => {
        if (!isTracked) return;
        if (db !== selectedDb) commands.push(["SELECT", (selectedDb = db)]);
        commands.push([getCommandWord(name), ...argv.slice(1)]);
      },
    };
    for await (const _ of this.scanNewCommands(sink)) {
      const sent = commands.splice(0);
      // A write can fail, because the other keys are outdated. Its key then differs from the master's, and is left alone.
      const replies = await sendBatch(scratch, sent);
      const error = replies.find((reply, index) => reply instanceof Error && sent[index]?.[0] === "FCALL");
      if (error !== undefined) throw error;
    }
    this.isRepairing = true;
  }

  /** Runs an operation of the replay script that belongs to no write. */
  async call<Reply>(
    scratch: RedisConnection,
    operation: string,
    args: readonly number[] = [],
  ): Promise<Reply> {
    const call: ScriptCall = [operation, this.request.ctx.clock.now(), "", ...args];
    const [reply] = await sendBatchOrThrow(scratch, [toCommand(call)]);
    return reply as Reply;
  }

  /** Plans the unread commands into a sink. Yields after each chunk. */
  private async *scanNewCommands(sink: ReplaySink): AsyncGenerator<void> {
    this.sink = sink;
    for await (const chunk of this.follower.readNewCommands()) {
      this.scanner.push(chunk);
      if (this.scanner.parseError !== null)
        throw new DamagedBackupError(
          `${this.request.action}: the archive is damaged: ${this.scanner.parseError}`,
          {
            next: this.follower.alternative,
          },
        );
      yield;
    }
  }
}

const toCommand = (call: ScriptCall): RedisCommand => ["FCALL", REPLAY_FUNCTION, 0, ...call];

/** Encodes the steps of a replay in the format of an AOF. */
class AofEncoder implements ReplaySink {
  private readonly parts: Buffer[] = [];
  private db = 0;

  call(call: ScriptCall): void {
    const args = call.map((arg) => (typeof arg === "number" ? String(arg) : arg));
    this.parts.push(encodeRespCommand([SCRATCH_COMMAND_NAMES.FCALL, REPLAY_FUNCTION, "0", ...args]));
  }

  run({ name, db, command: { argv, chunk, chunkOffset, start, end } }: ArchivedWrite): void {
    if (db !== this.db) this.parts.push(encodeRespCommand(["SELECT", String((this.db = db))]));
    const isVerbatim = chunkOffset !== -1 && argv[0]?.toString("latin1").toLowerCase() === name;
    this.parts.push(
      isVerbatim
        ? chunk.subarray(chunkOffset, chunkOffset + end - start)
        : encodeRespCommand([getCommandWord(name), ...argv.slice(1)]),
    );
  }

  take(): Buffer {
    return Buffer.concat(this.parts.splice(0));
  }
}

/** A replay whose server has loaded the archive. */
export interface LoadedReplay extends Pick<ReplayRequest, "filter" | "accepted" | "intoDb"> {
  replay: Replay;
  scratch: RedisConnection;
  release: Release;
}

/**
 * Archives the latest writes, replays the archive in a temporary server, and calls `use`.
 *
 * @throws {VedetteError} if no write is selected, or the archive cannot be replayed exactly
 */
export async function withReplay<T>(
  request: ReplayRequest,
  use: (loaded: LoadedReplay) => Promise<T>,
): Promise<T> {
  const { ctx, dir, action, signal, filter } = request;
  const aof = await createAofDirectory(dir);
  const replay = await writeReplayAof(request, aof.increment, {
    earlierUndos: new Map(),
    replacedUndos: new Set(),
  });
  const { follower } = replay;
  if (replay.planner.selectedWrites.list().length === 0)
    throw createRefusalError(
      `${action}: no write in that period matches`,
      advise`run ${vedette`backup writes --since ${formatArchiveTime(filter.from)} --until ${formatArchiveTime(filter.until)}`} to see its commands and key prefixes`,
    );
  if (request.intoDb !== null && replay.planner.flushes.length > 1)
    throw createRefusalError(
      `${action}: --into-db copies the keys of one moment, but ${replay.planner.flushes.length} flushes match`,
      "name the second of one flush as the period, and use another database for each",
    );
  await follower.fetchBase(aof.base);
  // The server would run any commands after the base file's data.
  await checkRdbIntegrity(request, aof.base);
  request.onPhase("loading");
  const options = {
    rdb: join(dir, "dump.rdb"),
    databases: replay.workDb + 1,
    appendOnly: { ...aof.names, commands: REPLAY_COMMANDS },
    action: `${action}: replaying the archive in a temporary server`,
    signal,
  };
  return withScratchServer(ctx, options, async (scratch) => {
    const info = await queryInfo(scratch);
    const { rejectedCommands } = getStatsInfo(info);
    if (rejectedCommands !== 0)
      throw new DataLoadRejectedError(
        `${options.action}: the server has rejected ${rejectedCommands ?? "an unknown number"} of the commands`,
        { next: follower.alternative },
      );
    await scratch.call("CONFIG", "SET", "replica-read-only", "no", "appendonly", "no");
    return use({ ...request, replay, scratch, release: getServerInfo(info) });
  });
}

/** Writes the replay's AOF. Starts again if the archive shows another undo of the same keys, whose writes must stay undone. */
async function writeReplayAof(request: ReplayRequest, path: string, others: OtherUndos): Promise<Replay> {
  const { dir, action, filter } = request;
  const from = Math.min(filter.from, ...others.earlierUndos.values().map((each) => each.from));
  const follower = await ArchiveFollower.open({ ...request, filter: { ...filter, from } });
  const replay = new Replay(request, follower, others);
  request.onPhase("reading");
  await assertLocalFreeSpace(dir, follower.firstChain.base.plainBytes + follower.commandBytes, action);
  await writeStreamToFile(replay.encodeAof(), path);
  if (request.intoDb !== null) return replay;
  const [found, { replaced }] = [replay.planner.listEarlierUndos(), replay.planner.history];
  const next: OtherUndos = request.accepted.includes("undone")
    ? { earlierUndos: new Map(), replacedUndos: replaced.union(found) }
    : { earlierUndos: found, replacedUndos: replaced };
  const count = ({ earlierUndos, replacedUndos }: OtherUndos): number =>
    earlierUndos.size + replacedUndos.size;
  return count(next) > count(others) ? writeReplayAof(request, path, next) : replay;
}
