import { randomBytes } from "node:crypto";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { describe, expect, it } from "vitest";
import { generateIdentity, identityToRecipient } from "../../../../test/support/recovery/age-keys.ts";
import { ChecksumStream, pipeWithCleanup } from "./checksum-stream.ts";
import { encodeBackupStream, getEncodingSuffix, decodeBackupStream } from "./backup-encoding.ts";

describe("backup compression and encryption", () => {
  it.each([
    ["none", false, ""],
    ["gzip", false, ".gz"],
    ["none", true, ".age"],
    ["gzip", true, ".gz.age"],
  ] as const)(
    "round-trips data with compression %s and encryption %s",
    async (compression, encrypted, name) => {
      const identity = await generateIdentity();
      const recipients = encrypted ? [await identityToRecipient(identity)] : [];
      expect(getEncodingSuffix({ compression, recipients })).toBe(name);
      const content = Buffer.alloc(300_000, "Redis ");
      const stored = await buffer(
        await encodeBackupStream(Readable.from([content]), { compression, recipients }),
      );
      expect(stored.equals(content)).toBe(compression === "none" && !encrypted);
      const manifestLike = { compression, encryption: encrypted ? ("age" as const) : null, file: "f" };
      const decoded = await buffer(
        await decodeBackupStream(Readable.from([stored]), manifestLike, encrypted ? [identity] : []),
      );
      expect(decoded.equals(content)).toBe(true);
      if (!encrypted) return;
      await expect(decodeBackupStream(Readable.from([stored]), manifestLike, [])).rejects.toThrow(
        /the backup is encrypted/,
      );
      const wrong = [await generateIdentity()];
      await expect(decodeBackupStream(Readable.from([stored]), manifestLike, wrong)).rejects.toThrow(
        /no age identity matches/,
      );
    },
  );

  describe.each(["none", "gzip"] as const)("with encryption and compression %s", (compression) => {
    const failure = new Error("the source is gone");
    /** Fails a source before its reader has started. `emit` throws if nothing handles the error. */
    const failAtOnce = (source: Readable) => source.destroy(failure).emit("error", failure);

    it("reports an early failure of the source instead of encoding an empty backup", async () => {
      const recipients = [await identityToRecipient(await generateIdentity())];
      const source = new PassThrough();
      const stored = encodeBackupStream(source, { compression, recipients }).then(buffer);
      failAtOnce(source);
      await expect(stored).rejects.toBe(failure);
    });

    it("reports an early failure of the source when it decodes", async () => {
      const identities = [await generateIdentity()];
      const source = new PassThrough();
      const plain = decodeBackupStream(source, { compression, encryption: "age", file: "f" }, identities);
      failAtOnce(source);
      await expect(plain).rejects.toMatchObject({ cause: failure });
    });
  });

  it.each([0, 1, 4 * 1024 * 1024, 21_000_000])(
    "compresses %i bytes in parallel and preserves their order",
    async (size) => {
      const content = randomBytes(size);
      const chunks = Array.from({ length: Math.ceil(size / 100_000) }, (_, i) =>
        content.subarray(i * 100_000, (i + 1) * 100_000),
      );
      const stored = await buffer(
        await encodeBackupStream(Readable.from(chunks), { compression: "gzip", recipients: [] }),
      );
      expect(gunzipSync(stored).equals(content)).toBe(true);
      const packing = { compression: "gzip" as const, encryption: null, file: "f" };
      expect(
        (await buffer(await decodeBackupStream(Readable.from([stored]), packing, []))).equals(content),
      ).toBe(true);
    },
  );

  it("propagates an error from any step of the pipeline", async () => {
    const broken = new Readable({ read() {} });
    setImmediate(() => broken.destroy(new Error("gone")));
    const packed = await encodeBackupStream(pipeWithCleanup(broken, new ChecksumStream()), {
      compression: "gzip",
      recipients: [],
    });
    await expect(buffer(packed)).rejects.toThrow("gone");
    const garbage = await decodeBackupStream(
      Readable.from([Buffer.from("no gzip")]),
      { compression: "gzip", encryption: null, file: "f" },
      [],
    );
    await expect(buffer(garbage)).rejects.toThrow(/header/);
  });
});
