import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { endianness, tmpdir } from "node:os";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import { issueCertificate, createCertificateAuthority } from "../certificates/certificate-authority.ts";
import { connect } from "./connection.ts";
import {
  locatePeer,
  readSocketTable,
  findServerUid,
  findUidInSocketTables,
  type TcpEndpoint,
} from "./socket-owner.ts";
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
  trustedUids: owners,
  timeoutMs: 2_000,
});

it.skipIf(!existsSync("/proc/net/tcp"))(
  "sends a password only to servers that run as a trusted user",
  async () => {
    const refused = {
      kind: "foreign-listener",
      message: expect.stringMatching(/another user.*no password was sent/),
    };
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
  },
);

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
      kind: "foreign-listener",
    });
    expect(received).toBe("");
    (await connect({ ...createOptions([uid]), ...overTls })).close();
    expect(received).toContain("secret");
  },
);

it.skipIf(!existsSync("/proc/net/tcp"))("finds the owner of a dual-stack server over IPv4", async () => {
  const dualStackServer = createServer().listen(0);
  await once(dualStackServer, "listening");
  const { port } = dualStackServer.address() as AddressInfo;
  expect(await findServerUid({ host: "127.0.0.1", port })).toBe(uid);
  dualStackServer.close();
});

it.skipIf(!existsSync("/proc/net/tcp"))(
  "finds the owner for 200 concurrent lookups, on any page of the socket table",
  async () => {
    const uids = await Promise.all(Array.from({ length: 200 }, () => findServerUid(server.address)));
    expect(new Set(uids)).toEqual(new Set([uid]));
  },
);

/** Converts a 32-bit group to host byte order. The fixtures are written in little-endian order. */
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
const clientAt = (host: string): TcpEndpoint => ({ address: host, port: 40_000 }); // Port 0x9C40.
const serverAt = (host: string): TcpEndpoint => ({ address: host, port: 6379 }); // Port 0x18EB.

it.each<[string, string, string[], number | null]>([
  [
    "an accepted IPv4 connection",
    "127.0.0.1",
    [formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", OTHER_UID, 5)],
    OTHER_UID,
  ],
  [
    "an accepted IPv6 connection",
    "::1",
    [formatRow(`${V6}:18EB`, `${V6}:9C40`, "01", OTHER_UID, 5)],
    OTHER_UID,
  ],
  [
    "an IPv4-mapped connection to a dual-stack server",
    "127.0.0.1",
    [formatRow(`${MAPPED}:18EB`, `${MAPPED}:9C40`, "01", OTHER_UID, 5)],
    OTHER_UID,
  ],
  [
    "a connection that is not yet accepted and is listed as root's",
    "127.0.0.1",
    [
      formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", ROOT_UID, 0),
      formatRow("00000000:18EB", "00000000:0000", "0A", OTHER_UID, 4),
    ],
    OTHER_UID,
  ],
  [
    "a connection among other sockets on the same port",
    "127.0.0.1",
    [
      formatRow("0200007F:18EB", "0200007F:9C40", "01", OTHER_UID, 1),
      formatRow("0200007F:18EB", "00000000:0000", "0A", OTHER_UID, 2),
      formatRow(`${V4}:18EB`, `${V4}:9C41`, "01", OTHER_UID, 3),
      formatRow(`${V4}:9C40`, `${V4}:18EB`, "01", OTHER_UID, 6), // The client's own end.
      formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", TRUSTED_UID, 5),
    ],
    TRUSTED_UID,
  ],
  [
    "a remote server (unknown)",
    "10.0.0.7",
    [formatRow("00000000:18EB", "00000000:0000", "0A", OTHER_UID, 4)],
    null,
  ],
  ["a system without /proc (unknown)", "127.0.0.1", [], null],
])("resolves the peer's owner for %s", (_, host, rows, user) => {
  const head =
    "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
  expect(findUidInSocketTables(Buffer.from([head, ...rows].join("\n")), clientAt(host), serverAt(host))).toBe(
    user,
  );
});

it("finds the owner among 50,000 other connections to the same port", () => {
  const others = Array.from({ length: 50_000 }, (_, index) => {
    const [server, client] = [`${V4}:18EB`, `0200007F:${index.toString(16).toUpperCase().padStart(4, "0")}`];
    return index % 2 === 0
      ? formatRow(server, client, "01", OTHER_UID, index)
      : formatRow(client, server, "06", ROOT_UID, 0);
  });
  const tables = Buffer.from(
    [...others, formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", TRUSTED_UID, 5)].join("\n"),
  );
  expect(findUidInSocketTables(tables, clientAt("127.0.0.1"), serverAt("127.0.0.1"))).toBe(TRUSTED_UID);
});

it("does not stop reading the socket table in the middle of a row", () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-table-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  // Rows have an odd length, so no buffer ends at a row boundary.
  const rows = `${formatRow(`${V4}:18EB`, `${V4}:9C40`, "01", OTHER_UID, 5).padEnd(148)}\n`.repeat(2_000);
  writeFileSync(join(dir, "tcp"), rows);
  expect(
    readSocketTable(join(dir, "tcp"), () => true)
      .toString()
      .at(-1),
  ).toBe("\n");
});

it.each([
  ["another host", "10.0.0.1", "10.0.0.2", ["10.0.0.1"], "other-host"],
  [
    "another host, from a dual-stack socket",
    "::ffff:10.0.0.1",
    "::ffff:10.0.0.2",
    ["10.0.0.1"],
    "other-host",
  ],
  ["a loopback address", "127.0.0.1", "127.0.0.2", ["127.0.0.1"], "this-host"],
  ["the source address", "10.0.0.1", "10.0.0.1", [], "this-host"],
  ["a secondary address", "10.0.0.1", "10.0.0.2", ["10.0.0.1", "10.0.0.2"], "this-host"],
  ["an address behind an unlisted interface", "10.0.0.1", "10.0.0.2", ["127.0.0.1"], "unknown"],
  ["an IPv6 address, which may have a local route", "fd00::1", "fd00::2", ["fd00::1"], "unknown"],
])("locates a peer at %s", (_, source, peer, ownAddresses, expected) => {
  expect(locatePeer(source, peer, ownAddresses)).toBe(expected);
});
