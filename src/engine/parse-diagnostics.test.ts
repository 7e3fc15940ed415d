import { expect, it } from "vitest";
import {
  parseReplicaBuffers,
  parseClientList,
  parseKeyValueReply,
  redactPasswordSettings,
} from "./parse-diagnostics.ts";

it("redacts passwords but shows whether they are set", () => {
  const reply = [
    "requirepass",
    "hunter2",
    "masterauth",
    "",
    "masteruser",
    "replication",
    "tls-key-file-pass",
    "x",
  ];
  expect(redactPasswordSettings(parseKeyValueReply(reply), "[redacted]")).toEqual({
    requirepass: "[redacted]",
    masterauth: "",
    masteruser: "replication",
    "tls-key-file-pass": "[redacted]",
  });
  expect([parseKeyValueReply(null).size, parseKeyValueReply(["requirepass"]).size]).toEqual([0, 0]);
});

it("parses the fields of each client and the output buffer size of each replica", () => {
  const replica = "id=3 addr=[::1]:5000 laddr=[::1]:6379 name= omem=20504 cmd=replconf";
  expect(parseClientList(`${replica}\n`)).toEqual([
    { id: "3", addr: "[::1]:5000", laddr: "[::1]:6379", name: "", omem: "20504", cmd: "replconf" },
  ]);
  expect(parseReplicaBuffers(`${replica}\r\nid=4 cmd=x\n`)).toEqual([{ host: "[::1]", bytes: 20_504 }]);
  expect(parseClientList(null)).toEqual([]);
});
