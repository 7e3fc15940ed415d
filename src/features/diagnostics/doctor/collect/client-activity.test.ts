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

it.each([
  ["a replica's handshake", { ping: 2 }, { NOAUTH: 2 }, []],
  ["the write probe", { setrange: 3 }, { READONLY: 1, NOREPLICAS: 2 }, []],
  ["a loading node", { ping: 5, "client|list": 1, setrange: 1 }, { LOADING: 7 }, []],
  ["a client without a password", { ping: 2, get: 4 }, { NOAUTH: 6 }, [{ reason: "NOAUTH", count: 4 }]],
  ["a full master", { setrange: 30, set: 5 }, { OOM: 35 }, [{ reason: "OOM", count: 5 }]],
])("counts only the application's rejected commands for %s", (_, commands, errors, expected) => {
  const info = [
    ...Object.entries(commands).map(([name, count]) => `cmdstat_${name}:calls=0,rejected_calls=${count}`),
    ...Object.entries(errors).map(([name, count]) => `errorstat_${name}:count=${count}`),
  ].join("\r\n");
  expect(diffRejectionCounters({}, parseRejectionCounters(info))).toEqual(expected);
});
