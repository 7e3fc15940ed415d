import { createHash } from "node:crypto";
import { expect, it } from "vitest";
import { KeyGrouper, type MeasuredKey } from "./key-grouper.ts";

/** Returns a different lowercase word for each number. */
const toWord = (number: number) =>
  number.toString(20).replace(/./g, (digit) => String.fromCharCode(103 + parseInt(digit, 20)));
const createKey = (name: string, overrides: Partial<MeasuredKey> = {}): MeasuredKey => ({
  database: 0,
  name,
  type: "string",
  bytes: 100,
  bytesWithoutTtl: overrides.bytes ?? 100,
  bytesWithFieldTtl: 0,
  ...overrides,
});
const times = (count: number, create: (index: number) => MeasuredKey) =>
  Array.from({ length: count }, (_, index) => create(index));

function group(keys: readonly MeasuredKey[]) {
  const grouper = new KeyGrouper();
  for (const key of keys) grouper.add(key);
  const groups = grouper.listGroups();
  expect(groups.reduce((sum, each) => sum + each.keys, 0)).toBe(keys.length);
  return { grouper, groups, patterns: groups.map(({ pattern }) => pattern) };
}

it("sums the keys of each database, type and pattern", () => {
  const { groups } = group([
    createKey("cart:1:items", { bytes: 300, bytesWithoutTtl: 0 }),
    createKey("cart:22:items"),
    createKey("cart:3:items", { database: 1, bytes: 50 }),
    createKey("cart:4:items", { type: "hash", bytes: 10 }),
  ]);
  expect(groups).toMatchObject([
    { database: 0, pattern: "cart:*:items", keys: 2, bytes: 400, bytesWithoutTtl: 100, largestKeyBytes: 300 },
    { database: 1, type: "string" },
    { database: 0, type: "hash" },
  ]);
});

it("keeps a few words apart, and treats many as a variable", () => {
  expect(group(["mail", "sms"].map((name) => createKey(`queue:${name}`))).patterns).toEqual([
    "queue:mail",
    "queue:sms",
  ]);
  const users = times(500, (index) => createKey(`user:${toWord(index)}:cart`));
  expect(group(users).patterns).toEqual(["user:*:cart"]);
});

it("keeps the word before an underscore when the rest is a variable", () => {
  const keys = times(1_999, (index) =>
    createKey(`${index % 2 === 0 ? "session" : "profile"}_${toWord(index)}`),
  );
  expect(group(keys).patterns).toEqual(["session_*", "profile_*"]);
});

it("hides the start of a token that happens to look like a word", () => {
  const tokens = [...times(100, (index) => createKey(`sess:Zx${index}k9`)), createKey("sess:kqTbw-9Xy3")];
  expect(group(tokens).patterns).toEqual(["sess:*"]);
});

it("hides the first name in a lone email address", () => {
  expect(group([createKey("jane_doe@example.com")]).patterns).toEqual(["*"]);
});

it("keeps many Base64 tokens in one group", () => {
  const toToken = (index: number) => createHash("sha1").update(String(index)).digest("base64url");
  expect(group(times(30_000, (index) => createKey(`sess:${toToken(index)}`))).patterns).toEqual(["sess:*"]);
});

const toDigest = (index: number) => createHash("sha256").update(String(index)).digest();

it.each([
  [
    "*.reply.celery.pidbox",
    (id: Buffer) =>
      `${id.toString("hex", 0, 16).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-")}.reply.celery.pidbox`,
  ],
  ["*_profile", (id: Buffer) => `${id.toString("base64url")}_profile`],
  ["sess:*:data", (id: Buffer) => `sess:${id.toString("base64")}:data`],
  ["*|cart", (id: Buffer) => `${toWord(id.readUInt32LE())}|cart`],
  ["user:*:cart", (id: Buffer) => `user:${id.toString("utf8", 0, 16)}:cart`],
  ["*:inbox", (id: Buffer) => `${id.toString("utf8", 0, 8)}:inbox`],
  ["token*", (id: Buffer) => `token\u0000${id.toString("utf8", 0, 16)}`],
])("puts nearly all random names of the form %s into one group", (pattern, toName) => {
  for (const count of [200, 5_000]) {
    const [largest] = group(times(count, (index) => createKey(toName(toDigest(index))))).groups;
    expect(largest).toMatchObject({ pattern });
    expect(largest!.keys).toBeGreaterThan(0.95 * count);
  }
});

it("finds the group of every key, also of one that joined another group", () => {
  const keys = times(3_000, (index) => createKey(`sess:${toDigest(index).toString("base64url")}`));
  const { grouper, patterns } = group(keys);
  expect(new Set(keys.map((key) => grouper.findPattern(key)))).toEqual(new Set(patterns));
});

it("adds up the keys of many small tenants", () => {
  const keys = times(20_000, (index) => createKey(`tenant:${toWord(index % 200)}:order:${index}`));
  expect(group(keys).patterns).toEqual(["tenant:*:order:*"]);
});

it("keeps the name of one large queue among a hundred", () => {
  const queues = times(100, (index) => createKey(`queue:${toWord(index)}`));
  expect(group([...queues, createKey("queue:mailers", { bytes: 1e6 })]).patterns).toEqual([
    "queue:mailers",
    "queue:*",
  ]);
});

it("hides the name of one large key among those of many users", () => {
  const large = createKey("inbox:alice", { bytes: 1e9 });
  const { grouper, patterns } = group([
    large,
    ...times(30_000, (index) => createKey(`inbox:${toWord(index)}`)),
  ]);
  expect(patterns).toEqual(["inbox:*"]);
  expect(grouper.findPattern(large)).toBe("inbox:*");
});

it("keeps a common prefix when no other two keys share one", () => {
  const keys = times(100_000, (index) =>
    createKey(index % 10 === 0 ? `session:${index}` : `${toWord(index)}:${index}`),
  );
  expect(group(keys).patterns).toEqual(["*", "session:*"]);
});

it("stays small when names combine a few words in very many ways", () => {
  const toName = (index: number) =>
    index
      .toString(8)
      .padStart(6, "0")
      .replace(/./g, (digit) => `${toWord(Number(digit))}:`);
  const { groups } = group(times(200_000, (index) => createKey(toName((index * 7_919) % 8 ** 6))));
  expect(groups.length).toBeLessThan(10_000);
});
