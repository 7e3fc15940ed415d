import { createHash } from "node:crypto";
import { join } from "node:path";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import type { Release } from "../../cluster/version-compatibility.ts";
import type { AofScanner } from "../../redis/aof-format.ts";
import type { RedisCommandTable } from "../../redis/command-table.ts";
import { queryInfo, type RedisCommand, type RedisConnection } from "../../redis/connection.ts";
import { getServerInfo, getStatsInfo } from "../../redis/info.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatArchiveTime } from "../archive/archive-chain.ts";
import { createAofDirectory } from "../archive/rebuild-aof.ts";
import { assertLocalFreeSpace } from "../backup/free-space.ts";
import { DamagedBackupError, fetchStoredFile } from "../backup/verification/fetch-rdb.ts";
import { getDatabaseCount } from "../backup/verification/load-settings.ts";
import { DataLoadRejectedError, withScratchServer } from "../backup/verification/scratch-server.ts";
import { sendBatch, sendBatchOrThrow } from "../restore/keys/key-batches.ts";
import { checkRdbIntegrity } from "../restore/prepare-restore-source.ts";
import { ArchiveFollower, type ArchiveRequest } from "./archive-follower.ts";
import { createWriteScanner, type ArchivedWrite } from "./archived-writes.ts";
import { ReplayPlanner, type ReplaySink, type ScriptCall } from "./replay-planner.ts";
import { createReplayLayout, renderReplayScript, type ReplayLayout } from "./replay-script.ts";

export interface ReplayRequest extends ArchiveRequest {
  table: RedisCommandTable;
  /** A private directory for the temporary server. */
  dir: string;
  /** True to change keys although a key restore or another undo has replaced them since. */
  overwrite: boolean;
  onPhase: (phase: "reading" | "loading") => void;
}

/** What the replay needs besides the commands that read and write data. Its AOF is checked to contain no others. */
const REPLAY_COMMANDS = ["EVAL", "EVALSHA", "SCRIPT", "CONFIG", "COMMAND", "MEMORY"];
/** The default of Redis. The archive can be older than a lower setting. */
const MIN_DATABASE_COUNT = 16;

/** The archive in a temporary server, replayed both with and without the selected writes. */
export class Replay {
  readonly layout: ReplayLayout;
  readonly planner: ReplayPlanner;
  private readonly script: string;
  private readonly scriptSha: string;
  private readonly scanner: AofScanner;
  private sink: ReplaySink = { call: () => {}, run: () => {} };

  constructor(
    private readonly request: ReplayRequest,
    private readonly follower: ArchiveFollower,
  ) {
    const { ctx, filter, action, table } = request;
    this.layout = createReplayLayout(
      Math.max(MIN_DATABASE_COUNT, getDatabaseCount(ctx.topology.redis.nodes[0])),
    );
    this.script = renderReplayScript(this.layout);
    this.scriptSha = createHash("sha1").update(this.script).digest("hex");
    this.planner = new ReplayPlanner(filter, this.layout.databaseCount, {
      action,
      next: follower.alternative,
    });
    this.scanner = createWriteScanner(table, (writes) => this.planner.plan(writes, this.sink));
  }

  /** Yields the AOF that the server loads after the base file. */
  async *encodeAof(): AsyncGenerator<Buffer> {
    const encoder = new AofEncoder(this.scriptSha);
    yield encodeRespCommand(["SCRIPT", "LOAD", this.script]);
    for await (const _ of this.scanNewCommands(encoder)) yield encoder.take();
  }

  /** Archives the latest writes, and applies those that concern the tracked keys. Throws if the archive has a gap. */
  async catchUp(scratch: RedisConnection): Promise<void> {
    await this.follower.refresh();
    const commands: RedisCommand[] = [];
    let selectedDb: number | null = null;
    const sink: ReplaySink = {
      call: (call) => commands.push(this.toCommand(call)),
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
      const error = replies.find((reply, index) => reply instanceof Error && sent[index]?.[0] === "EVALSHA");
      if (error !== undefined) throw error;
    }
  }

  /** Runs an operation of the replay script. */
  async call<Reply>(scratch: RedisConnection, call: ScriptCall): Promise<Reply> {
    const [reply] = await sendBatchOrThrow(scratch, [this.toCommand(call)]);
    return reply as Reply;
  }

  private toCommand(call: ScriptCall): RedisCommand {
    return ["EVALSHA", this.scriptSha, 0, ...call];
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

/** The temporary server renames no command, so it needs the original name. */
const getCommandWord = (name: string): string => name.split("|")[0] ?? "";

/** Encodes the steps of a replay in the format of an AOF. */
class AofEncoder implements ReplaySink {
  private readonly parts: Buffer[] = [];
  private db = 0;

  constructor(private readonly scriptSha: string) {}

  call(call: ScriptCall): void {
    const args = call.map((arg) => (typeof arg === "number" ? String(arg) : arg));
    this.parts.push(encodeRespCommand(["EVALSHA", this.scriptSha, "0", ...args]));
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
export interface LoadedReplay extends Pick<ReplayRequest, "overwrite"> {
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
  const follower = await ArchiveFollower.open(request);
  const { firstChain } = follower;
  const replay = new Replay(request, follower);
  const aof = await createAofDirectory(dir);
  request.onPhase("reading");
  await assertLocalFreeSpace(dir, firstChain.base.plainBytes + follower.commandBytes, action);
  await writeStreamToFile(replay.encodeAof(), aof.increment);
  if (replay.planner.selectedWrites.list().length === 0)
    throw createRefusalError(
      `${action}: no write in that period matches`,
      advise`run ${vedette`backup writes --since ${formatArchiveTime(filter.from)} --until ${formatArchiveTime(filter.until)}`} to see its commands and key prefixes`,
    );
  await fetchStoredFile(request, firstChain.base, { path: aof.base, start: 0, next: follower.alternative });
  // The server would run any commands after the base file's data.
  await checkRdbIntegrity(request, aof.base);
  request.onPhase("loading");
  const options = {
    rdb: join(dir, "dump.rdb"),
    databases: replay.layout.workDb + 1,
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
    return use({ replay, scratch, release: getServerInfo(info), overwrite: request.overwrite });
  });
}
