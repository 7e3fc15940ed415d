import { expect, it } from "vitest";
import { UsageError } from "../../base/errors.ts";
import {
  checkAdoptionPeersAllowlisted,
  checkNamedSentinelsSendHello,
  parseAddressList,
  parseSentinelHello,
} from "./adoption-peers.ts";

const REAL = { host: "10.0.0.6", port: 26379 };
const FORGED = { host: "10.6.6.6", port: 26379 };

it("parses a list of IPv4 addresses, IPv6 addresses and host names", () => {
  expect(parseAddressList("--sentinels", undefined)).toEqual([]);
  expect(parseAddressList("--sentinels", "10.0.0.6:26379, [::1]:1,shop-0.local:2")).toEqual([
    REAL,
    { host: "::1", port: 1 },
    { host: "shop-0.local", port: 2 },
  ]);
});

it.each(["", "host", "host:0", "host:65536", "a b:1"])("rejects the address %j as a usage error", (text) => {
  expect(() => parseAddressList("--sentinels", text)).toThrow(UsageError);
});

it("parses a hello message", () => {
  expect(parseSentinelHello("10.0.0.6,26379,id,9,shop,10.0.0.5,6379,7")).toEqual({
    ...REAL,
    master: "shop",
    epoch: 7,
  });
});

it.each([
  "10.0.0.6,26379,id,9,shop,10.0.0.5,6379",
  "10.0.0.6,x,id,9,shop,10.0.0.5,6379,7",
  "10.0.0.6,26379,id,9,shop,10.0.0.5,6379,1e99",
  "a\nb,26379,id,9,shop,10.0.0.5,6379,7",
])("ignores the malformed hello message %j", (message) => {
  expect(parseSentinelHello(message)).toBeNull();
});

it("refuses an unnamed Sentinel without putting its address into the advice", () => {
  const refusal = checkAdoptionPeersAllowlisted(
    { sentinels: [REAL, FORGED], replicas: [] },
    { sentinels: [REAL], replicas: [] },
  );
  expect(refusal?.reason).toContain("Sentinels at 10.6.6.6:26379 that");
  expect(refusal?.next).toContain("--sentinels HOST:PORT");
  expect(refusal?.next).not.toContain(FORGED.host);
});

it("accepts an address only in the role for which it was named", () => {
  const named = { sentinels: [REAL], replicas: [] };
  expect(checkAdoptionPeersAllowlisted(named, named)).toBeNull();
  expect(checkAdoptionPeersAllowlisted({ sentinels: [], replicas: [REAL] }, named)?.next).toContain(
    "--replicas",
  );
});

it("refuses a named Sentinel that does not announce itself", () => {
  expect(checkNamedSentinelsSendHello([REAL], [REAL])).toBeNull();
  expect(checkNamedSentinelsSendHello([REAL], [REAL, FORGED])?.reason).toContain("10.6.6.6:26379");
});
