import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { endianness, tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import { FakeRedis } from "../../test/kit/fake-redis.ts";
import { issueCertificate, createCertificateAuthority } from "../certificates/authority.ts";
import { connect } from "./client.ts";
import { readSocketTable, findServerUid, findUidInTables, type TcpEndpoint } from "./peer.ts";
import { readReplicationBacklog } from "./replication-stream.ts";

const uid = process.getuid?.() ?? 0;
let received: string[];
let server: FakeRedis;
beforeEach(async () => {
  received = [];
  server = await FakeRedis.start((command) => {
    received.push(command);
    return "OK";
  });
});
afterEach(() => server.stop());

const createOptions = (owners: number[]) => ({
  ...server.address,
  password: "secret",
  owners,
  timeoutMs: 2_000,
});

it.skipIf(!existsSync("/proc/net/tcp"))("says a password to servers of its own users alone", async () => {
  const refused = { kind: "stranger", message: expect.stringMatching(/another user.*was told no password/) };
  await expect(connect(createOptions([uid + 1]))).rejects.toMatchObject(refused);
  await expect(
    connect({ ...createOptions([uid + 1]), password: null, alwaysCheckOwner: true }),
  ).rejects.toMatchObject(refused);
  const history = readReplicationBacklog(createOptions([uid + 1]), { replId: "x", from: 1, until: 2 });
  await expect(history.next()).rejects.toMatchObject(refused);
  expect(received).toEqual([]);

  const [one, another] = await Promise.all([connect(createOptions([uid])), connect(createOptions([uid]))]);
  expect(received).toEqual(["AUTH", "AUTH"]);
  one.close();
  another.close();
});

it.skipIf(!existsSync("/proc/net/tcp"))(
  "sends no password to another user's TLS listener that has a valid certificate",
  async () => {
    const validity = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 3_600_000 };
    const ca = await createCertificateAuthority({ name: "company", ...validity });
    const certificate = await issueCertificate(ca, { name: "other", hosts: ["127.0.0.1"], ...validity });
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
    const overTls = { port: (listener.address() as AddressInfo).port, tls: { ca: ca.cert } };

    await expect(connect({ ...createOptions([uid + 1]), ...overTls })).rejects.toMatchObject({
      kind: "stranger",
    });
    expect(received).toBe("");
    (await connect({ ...createOptions([uid]), ...overTls })).close();
    expect(received).toContain("secret");
  },
);

it.skipIf(!existsSync("/proc/net/tcp"))(
  "finds the user of a server that takes IPv4 as IPv6, too",
  async () => {
    const dualStackServer = createServer().listen(0);
    await once(dualStackServer, "listening");
    const { port } = dualStackServer.address() as AddressInfo;
    expect(await findServerUid({ host: "127.0.0.1", port })).toBe(uid);
    dualStackServer.close();
  },
);

it.skipIf(!existsSync("/proc/net/tcp"))(
  "finds each of many that ask at once, on whatever page of the table it is",
  async () => {
    const uids = await Promise.all(Array.from({ length: 200 }, () => findServerUid(server.address)));
    expect(new Set(uids)).toEqual(new Set([uid]));
  },
);

/** As the kernel writes them on most machines; the test's own machine may keep numbers the other way round. */
const toHostOrder = (text: string) =>
  endianness() === "LE" ? text : (text.match(/../g) ?? []).toReversed().join("");
const formatAddress = (text: string) => (text.match(/.{8}/g) ?? []).map(toHostOrder).join("");
const formatRow = (local: string, remote: string, state: string, uid: number, inode: number) => {
  const endpoints = [local, remote].map((end) => {
    const [host = "", port = ""] = end.split(":");
    return `${formatAddress(host)}:${port}`;
  });
  return `   7: ${endpoints.join(" ")} ${state} 00000000:00000000 00:00000000 00000000 ${uid}        0 ${inode} 1 0 20 4`;
};

const V4 = "0100007F";
const V6 = "00000000000000000000000001000000";
const MAPPED = "0000000000000000FFFF00000100007F";
const [ROOT_UID, TRUSTED_UID, OTHER_UID] = [0, 1000, 1001];
const clientAt = (host: string): TcpEndpoint => ({ address: host, port: 40_000 }); // 9C40
const serverAt = (host: string): TcpEndpoint => ({ address: host, port: 6379 }); // 18EB

it.each<[string, string, string[], number | null]>([
  [
    "who has accepted it",
    "127.0.0.1",
    [formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", OTHER_UID, 5)],
    OTHER_UID,
  ],
  ["the same by IPv6", "::1", [formatRow(`${V6}:18EB`, `${V6}:9C40`, "01", OTHER_UID, 5)], OTHER_UID],
  [
    "a server for both, which has IPv4 as IPv6",
    "127.0.0.1",
    [formatRow(`${MAPPED}:18EB`, `${MAPPED}:9C40`, "01", OTHER_UID, 5)],
    OTHER_UID,
  ],
  [
    "who listens, while nobody has accepted it, which the kernel tells as root's",
    "127.0.0.1",
    [
      formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", ROOT_UID, 0),
      formatRow("00000000:18EB", "00000000:0000", "0A", OTHER_UID, 4),
    ],
    OTHER_UID,
  ],
  [
    "nobody else who has that port at another address, or other clients",
    "127.0.0.1",
    [
      formatRow("0200007F:18EB", "0200007F:9C40", "01", OTHER_UID, 1),
      formatRow("0200007F:18EB", "00000000:0000", "0A", OTHER_UID, 2),
      formatRow(`${V4}:18EB`, `${V4}:9C41`, "01", OTHER_UID, 3),
      formatRow(`${V4}:9C40`, `${V4}:18EB`, "01", OTHER_UID, 6), // our own end
      formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", TRUSTED_UID, 5),
    ],
    TRUSTED_UID,
  ],
  [
    "nobody on another machine",
    "10.0.0.7",
    [formatRow("00000000:18EB", "00000000:0000", "0A", OTHER_UID, 4)],
    null,
  ],
  ["nobody where there is no /proc", "127.0.0.1", [], null],
])("the other end of a connection belongs to %s", (_, host, rows, user) => {
  const head =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
  expect(findUidInTables(Buffer.from([head, ...rows].join("\n")), clientAt(host), serverAt(host))).toBe(user);
});

it("is found among tens of thousands that somebody else has opened to the same port", () => {
  const others = Array.from({ length: 50_000 }, (_, index) => {
    const [server, client] = [`${V4}:18EB`, `0200007F:${index.toString(16).toUpperCase().padStart(4, "0")}`];
    return index % 2 === 0
      ? formatRow(server, client, "01", OTHER_UID, index)
      : formatRow(client, server, "06", ROOT_UID, 0);
  });
  const tables = Buffer.from(
    [...others, formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", TRUSTED_UID, 5)].join("\n"),
  );
  expect(findUidInTables(tables, clientAt("127.0.0.1"), serverAt("127.0.0.1"))).toBe(TRUSTED_UID);
});

it("is never judged by half a row, which would lack its user", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-table-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  // Rows of an odd length, so that no buffer ends with one.
  const rows = `${formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", OTHER_UID, 5).padEnd(148)}\n`.repeat(2_000);
  writeFileSync(join(dir, "tcp"), rows);
  expect(
    readSocketTable(join(dir, "tcp"), () => true)
      .toString()
      .at(-1),
  ).toBe("\n");
});
