// Writes the state of a cluster that has run for a year, without waiting for one.
import { createHash } from "node:crypto";
import { linkSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { DAY_MS } from "../src/base/units.ts";
import { parseArchiveChainManifest, type ArchiveChain } from "../src/data/archive/format/archive-chain.ts";
import { pageSegments } from "../src/data/archive/format/chain-index.ts";
import type { HistoryEvent } from "../src/state/history-file.ts";

const HOUR_MS = DAY_MS / 24;
/** The default `backup.archiveInterval`. */
const SEGMENT_MS = 10_000;
const NODES = ["redis-master", "redis-slave-1"] as const;

const toStamp = (time: number) =>
  new Date(time).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");

/** Puts a year before the events of a history file: hourly backups, a daily outage of 2 s and a weekly failover. */
export function prependYearOfHistory(file: string, now: number): void {
  const events: HistoryEvent[] = [];
  const by = "supervisor";
  for (let hour = 365 * 24; hour > 1; hour--) {
    const time = now - hour * HOUR_MS;
    events.push({
      time,
      kind: "backup",
      backup: { id: `dump-${toStamp(time)}`, bytes: 1e6, isVerified: true },
      by,
    });
    if (hour % 6 === 0) {
      const checks = ["writes", "discovery", "failover"] as const;
      const periods = checks.map((check) => ({
        check,
        ok: true,
        fromMs: time - 6 * HOUR_MS + 2_000,
        toMs: time,
      }));
      events.push({ time, kind: "availability", cause: "checkpoint", periods, by });
    }
    if (hour % 24 === 0) {
      const periods = [
        {
          check: "writes" as const,
          ok: false,
          fromMs: time,
          toMs: time + 2_000,
          reason: "the master is down",
        },
      ];
      events.push(
        { time, kind: "node-down", node: NODES[1], cause: "the process has exited", by },
        { time: time + 2_000, kind: "node-up", node: NODES[1], by },
        { time: time + 2_000, kind: "writes-resumed", periods, by },
      );
    }
    if (hour % (7 * 24) === 0) {
      const [from, to] = hour % (14 * 24) === 0 ? NODES : NODES.toReversed();
      events.push({
        time: time + 3_000,
        kind: "failover",
        from: from ?? null,
        to: to ?? null,
        epoch: 0,
        cause: "the master has exited",
        by,
      });
    }
  }
  writeFileSync(
    file,
    events.map((event) => `${JSON.stringify(event)}\n`).join("") + readFileSync(file, "utf8"),
  );
}

/** Copies a store's first backup to the times that the default retention keeps. */
export function addRetainedBackups(dir: string, now: number): void {
  const text = readFileSync(join(dir, findManifest(dir, "dump-")), "utf8");
  const { id, file } = JSON.parse(text) as { id: string; file: string };
  const listAges = (count: number, stepMs: number) =>
    Array.from({ length: count }, (_, index) => (index + 1) * stepMs);
  const ages = [
    ...listAges(23, HOUR_MS),
    ...listAges(6, DAY_MS),
    ...listAges(3, 7 * DAY_MS),
    ...listAges(11, 31 * DAY_MS),
  ];
  for (const time of ages.map((age) => now - age)) {
    const copy = `dump-${toStamp(time)}`;
    linkSync(join(dir, file), join(dir, file.replace(id, copy)));
    const manifest = {
      ...(JSON.parse(text.replaceAll(id, copy)) as object),
      time: new Date(time).toISOString(),
    };
    writeFileSync(join(dir, `${copy}.json`), JSON.stringify(manifest));
  }
}

/** Adds one full chain for each of the days before a store's first chain. A chain's segments are hard links to one file. */
export function addArchiveDays(dir: string, days: number): void {
  const model = parseArchiveChainManifest(readFileSync(join(dir, findManifest(dir, "chain-")), "utf8"));
  const commands = "*1\r\n$4\r\nPING\r\n";
  const content = gzipSync(commands);
  const sha256 = createHash("sha256").update(content).digest("hex");
  for (let day = days; day > 0; day--) {
    const from = Math.floor(model.from / 1000) * 1000 - day * DAY_MS;
    const id = model.id.replace(/\d{8}-\d{6}/, toStamp(from));
    const base = { ...model.base, file: model.base.file.replace(model.id, id) };
    linkSync(join(dir, model.base.file), join(dir, base.file));
    const { paged: _, ...unpaged } = model;
    let chain: ArchiveChain = {
      ...unpaged,
      id,
      base,
      from,
      until: from + DAY_MS,
      delays: [],
      unobserved: [],
      segments: [],
      ended: "it covers a day",
    };
    const getFile = (index: number) => `${id}.${String(index + 1).padStart(6, "0")}.aof.gz`;
    writeFileSync(join(dir, getFile(0)), content);
    for (let index = 0; index < DAY_MS / SEGMENT_MS; index++) {
      const page = pageSegments(chain);
      if (page !== null) writeFileSync(join(dir, page.file), page.text);
      chain = page?.chain ?? chain;
      if (index > 0) linkSync(join(dir, getFile(0)), join(dir, getFile(index)));
      const firstTime = (from + index * SEGMENT_MS) / 1000;
      chain.segments.push({
        file: getFile(index),
        aof: model.first ?? "",
        start: index * commands.length,
        end: (index + 1) * commands.length,
        bytes: content.length,
        sha256,
        firstTime,
        lastTime: firstTime + SEGMENT_MS / 1000 - 1,
        startsWithTime: true,
      });
    }
    writeFileSync(join(dir, `${id}.json`), JSON.stringify(chain));
  }
}

function findManifest(dir: string, prefix: string): string {
  const name = readdirSync(dir).find((each) => each.startsWith(prefix) && each.endsWith(".json"));
  if (name === undefined) throw new Error(`${dir} has no ${prefix}*.json`);
  return name;
}
