import { expect, it } from "vitest";
import {
  findClientsWritingToReplica,
  diffRejectionCounters,
  parseRejectionCounters,
} from "./client-activity.ts";

it("identifies clients that write to a replica by the last command of each connection", () => {
  const formatClientLine = (addr: string, name: string, flags: string, cmd: string) =>
    `id=7 addr=${addr} laddr=127.0.0.1:6380 fd=9 name=${name} age=9 idle=0 flags=${flags} db=0 cmd=${cmd} user=default`;
  const list = [
    formatClientLine("10.0.0.5:4000", "worker", "N", "set"),
    formatClientLine("10.0.0.6:4000", "", "N", "xgroup|create"),
    formatClientLine("10.0.0.7:4000", "", "N", "get"),
    formatClientLine("10.0.0.8:6379", "", "M", "set"), // the replica's master, which streams all writes to it
  ];
  expect(findClientsWritingToReplica(list.join("\n"))).toEqual([
    { client: "10.0.0.5:4000 (worker)", command: "SET" },
    { client: "10.0.0.6:4000", command: "XGROUP|CREATE" },
  ]);
});

it("counts the rejections between two samples, and none if the process has changed", () => {
  const before = { process_id: 7, errorstat_READONLY: 3, errorstat_ERR: 1, rejected_connections: 0 };
  const now = {
    ...before,
    errorstat_READONLY: 10,
    errorstat_OOM: 2,
    errorstat_ERR: 9,
    rejected_connections: 1,
  };
  expect(diffRejectionCounters(before, now)).toEqual([
    { reason: "READONLY", count: 7 },
    { reason: "maxclients", count: 1 },
    { reason: "OOM", count: 2 },
  ]);
  expect(diffRejectionCounters(before, { ...now, process_id: 8 })).toEqual([]);
  expect(diffRejectionCounters(undefined, now)).toEqual([]);
});

it("does not count the exporter's denied SLOWLOG GET as a rejection", () => {
  const parseCounters = (denied: number, slowlogDenied: number) =>
    parseRejectionCounters(
      [
        "# Commandstats",
        `cmdstat_slowlog|get:calls=9,usec=9,usec_per_call=1.00,rejected_calls=${slowlogDenied},failed_calls=0`,
        `cmdstat_command|info:calls=0,usec=0,usec_per_call=0.00,rejected_calls=${slowlogDenied},failed_calls=0`,
        "# Errorstats",
        `errorstat_NOPERM:count=${denied + slowlogDenied}`,
      ].join("\r\n"),
    );
  expect(diffRejectionCounters(parseCounters(4, 4), parseCounters(9, 9))).toEqual([]);
  expect(diffRejectionCounters(parseCounters(4, 4), parseCounters(11, 9))).toEqual([
    { reason: "NOPERM", count: 2 },
  ]);
});
