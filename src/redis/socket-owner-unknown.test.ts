import fs, { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import { connect } from "./connection.ts";
import { assertTrustedSocketOwner, findServerUid } from "./socket-owner.ts";

describe.runIf(process.platform === "linux")("a connection that is missing from the socket tables", () => {
  const uid = process.getuid?.() ?? 0;
  /** The directory that replaces /proc/net. */
  let tablesDir: string;
  let received: string[];
  let server: FakeRedis;
  beforeEach(async () => {
    tablesDir = mkdtempSync(join(tmpdir(), "vedette-tables-"));
    const { openSync } = fs;
    vi.spyOn(fs, "openSync").mockImplementation((path, ...rest) =>
      openSync(String(path).replace(/^\/proc\/net/, tablesDir), ...rest),
    );
    syncBuiltinESMExports();
    received = [];
    server = await FakeRedis.start((command) => {
      received.push(command);
      return "OK";
    });
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    await server.stop();
    rmSync(tablesDir, { recursive: true });
  });
  const connectTrusting = (trustedUid: number) =>
    connect({ ...server.address, password: "secret", trustedUids: [trustedUid], timeoutMs: 2_000 });

  it("gets no password on loopback if no listener is known either", async () => {
    const refusal = {
      kind: "other",
      message: expect.stringContaining("owner of this local port is unknown"),
    };
    await expect(connectTrusting(uid)).rejects.toMatchObject(refusal);
    await expect(findServerUid(server.address)).rejects.toMatchObject(refusal);
    expect(received).toEqual([]);
  });

  it("belongs to the listener, as with a deferred accept or a port that Docker redirects", async () => {
    const rows = readFileSync("/proc/self/net/tcp", "utf8").split("\n");
    writeFileSync(join(tablesDir, "tcp"), `${rows.filter((row) => row.includes(" 0A ")).join("\n")}\n`);
    await expect(connectTrusting(uid + 1)).rejects.toMatchObject({ kind: "foreign-listener" });
    expect(received).toEqual([]);
    (await connectTrusting(uid)).close();
    expect(received).toEqual(["AUTH"]);
  });

  it("gets the password if the server is remote", async () => {
    const remote = Object.defineProperties(new Socket(), {
      localAddress: { value: "198.51.100.1" },
      localPort: { value: 40_000 },
      remoteAddress: { value: "198.51.100.2" },
      remotePort: { value: 6379 },
    });
    const options = { host: "198.51.100.2", port: 6379, trustedUids: [] };
    await expect(assertTrustedSocketOwner(remote, options)).resolves.toBeUndefined();
  });
});
