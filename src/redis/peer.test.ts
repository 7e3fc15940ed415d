import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { endianness, tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { issue, makeAuthority } from "../certificates/authority.ts";
import { connect } from "./client.ts";
import { readTable, userBehind, userAt, type End } from "./peer.ts";
import { readHistory } from "./replication-stream.ts";

const uid = process.getuid?.() ?? 0;
let heard: string[];
let server: FakeRedis;
beforeEach(async () => {
  heard = [];
  server = await FakeRedis.start((command) => {
    heard.push(command);
    return "OK";
  });
});
afterEach(() => server.stop());

const way = (owners: number[]) => ({ ...server.address, password: "secret", owners, deadlineMs: 2_000 });

it.skipIf(!existsSync("/proc/net/tcp"))("says a password to servers of its own users alone", async () => {
  const refused = { kind: "stranger", message: expect.stringMatching(/another user.*was told no password/) };
  await expect(connect(way([uid + 1]))).rejects.toMatchObject(refused);
  await expect(connect({ ...way([uid + 1]), password: null, guarded: true })).rejects.toMatchObject(refused);
  const history = readHistory(way([uid + 1]), { replId: "x", from: 1, until: 2 });
  await expect(history.next()).rejects.toMatchObject(refused);
  expect(heard).toEqual([]);

  const [one, another] = await Promise.all([connect(way([uid])), connect(way([uid]))]);
  expect(heard).toEqual(["AUTH", "AUTH"]);
  one.close();
  another.close();
});

it.skipIf(!existsSync("/proc/net/tcp"))(
  "sends no password to another user's TLS listener that has a valid certificate",
  async () => {
    const validity = { from: Date.now() - 60_000, until: Date.now() + 3_600_000 };
    const authority = await makeAuthority({ name: "company", ...validity });
    const certificate = await issue(authority, { name: "other", hosts: ["127.0.0.1"], ...validity });
    let received = "";
    const listener = createTlsServer(certificate, (socket) => {
      socket.on("error", () => {});
      socket.on("data", (data: Buffer) => {
        received += data.toString();
        socket.write("+OK\r\n");
      });
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void listener.close());
    await once(listener, "listening");
    const overTls = { port: (listener.address() as AddressInfo).port, tls: { ca: authority.cert } };

    await expect(connect({ ...way([uid + 1]), ...overTls })).rejects.toMatchObject({ kind: "stranger" });
    expect(received).toBe("");
    (await connect({ ...way([uid]), ...overTls })).close();
    expect(received).toContain("secret");
  },
);

it.skipIf(!existsSync("/proc/net/tcp"))(
  "finds the user of a server that takes IPv4 as IPv6, too",
  async () => {
    const both = createServer().listen(0);
    await once(both, "listening");
    const { port } = both.address() as AddressInfo;
    expect(await userBehind({ host: "127.0.0.1", port })).toBe(uid);
    both.close();
  },
);

it.skipIf(!existsSync("/proc/net/tcp"))(
  "finds each of many that ask at once, on whatever page of the table it is",
  async () => {
    const users = await Promise.all(Array.from({ length: 200 }, () => userBehind(server.address)));
    expect(new Set(users)).toEqual(new Set([uid]));
  },
);

/** As the kernel writes them on most machines; the test's own machine may keep numbers the other way round. */
const word = (text: string) =>
  endianness() === "LE" ? text : (text.match(/../g) ?? []).toReversed().join("");
const address = (text: string) => (text.match(/.{8}/g) ?? []).map(word).join("");
const row = (local: string, remote: string, state: string, uid: number, inode: number) => {
  const ends = [local, remote].map((end) => {
    const [host = "", port = ""] = end.split(":");
    return `${address(host)}:${port}`;
  });
  return `   7: ${ends.join(" ")} ${state} 00000000:00000000 00:00000000 00000000 ${uid}        0 ${inode} 1 0 20 4`;
};

const V4 = "0100007F";
const V6 = "00000000000000000000000001000000";
const MAPPED = "0000000000000000FFFF00000100007F";
const [ROOT, OURS, THEIRS] = [0, 1000, 1001];
const here = (host: string): End => ({ address: host, port: 40_000 }); // 9C40
const there = (host: string): End => ({ address: host, port: 6379 }); // 18EB

it.each<[string, string, string[], number | null]>([
  ["who has accepted it", "127.0.0.1", [row(`${V4}:18EB`, `${V4}:9C40`, "01", THEIRS, 5)], THEIRS],
  ["the same by IPv6", "::1", [row(`${V6}:18EB`, `${V6}:9C40`, "01", THEIRS, 5)], THEIRS],
  [
    "a server for both, which has IPv4 as IPv6",
    "127.0.0.1",
    [row(`${MAPPED}:18EB`, `${MAPPED}:9C40`, "01", THEIRS, 5)],
    THEIRS,
  ],
  [
    "who listens, while nobody has accepted it, which the kernel tells as root's",
    "127.0.0.1",
    [row(`${V4}:18EB`, `${V4}:9C40`, "01", ROOT, 0), row("00000000:18EB", "00000000:0000", "0A", THEIRS, 4)],
    THEIRS,
  ],
  [
    "nobody else who has that port at another address, or other clients",
    "127.0.0.1",
    [
      row("0200007F:18EB", "0200007F:9C40", "01", THEIRS, 1),
      row("0200007F:18EB", "00000000:0000", "0A", THEIRS, 2),
      row(`${V4}:18EB`, `${V4}:9C41`, "01", THEIRS, 3),
      row(`${V4}:9C40`, `${V4}:18EB`, "01", THEIRS, 6), // our own end
      row(`${V4}:18EB`, `${V4}:9C40`, "01", OURS, 5),
    ],
    OURS,
  ],
  ["nobody on another machine", "10.0.0.7", [row("00000000:18EB", "00000000:0000", "0A", THEIRS, 4)], null],
  ["nobody where there is no /proc", "127.0.0.1", [], null],
])("the other end of a connection belongs to %s", (_, host, rows, user) => {
  const head =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
  expect(userAt(Buffer.from([head, ...rows].join("\n")), here(host), there(host))).toBe(user);
});

it("is found among tens of thousands that somebody else has opened to the same port", () => {
  const others = Array.from({ length: 50_000 }, (_, at) => {
    const [server, client] = [`${V4}:18EB`, `0200007F:${at.toString(16).toUpperCase().padStart(4, "0")}`];
    return at % 2 === 0 ? row(server, client, "01", THEIRS, at) : row(client, server, "06", ROOT, 0);
  });
  const tables = Buffer.from([...others, row(`${V4}:18EB`, `${V4}:9C40`, "01", OURS, 5)].join("\n"));
  expect(userAt(tables, here("127.0.0.1"), there("127.0.0.1"))).toBe(OURS);
});

it("is never judged by half a row, which would lack its user", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-table-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  // Rows of an odd length, so that no buffer ends with one.
  const rows = `${row(`${V4}:18EB`, `${V4}:9C40`, "01", THEIRS, 5).padEnd(148)}\n`.repeat(2_000);
  writeFileSync(join(dir, "tcp"), rows);
  expect(
    readTable(join(dir, "tcp"), () => true)
      .toString()
      .at(-1),
  ).toBe("\n");
});
