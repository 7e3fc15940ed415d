import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { issueCertificateChain } from "../../test/support/tls/certificate-chain.ts";
import type { TlsSettings } from "../config/settings/security-settings.ts";
import { addAdoptedCa, omitAdoptedCa, writeAdoptedCa } from "./adopted-ca.ts";

it.each(["generated", "supplied"])(
  "adds and removes only the other CA with a %s CA file, also when repeated",
  async (kind) => {
    const dir = mkdtempSync(join(tmpdir(), "vedette-adopted-ca-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const [{ root: own }, { root: old }] = [await issueCertificateChain(), await issueCertificateChain()];
    const ca = join(dir, "ca.crt");
    writeFileSync(ca, own);
    const tls: TlsSettings = {
      clients: "off",
      dir,
      providedFiles: kind === "supplied" ? { ca, cert: "", key: "" } : null,
    };
    const read = () => readFileSync(ca, "utf8");

    for (const pem of [own + old, old]) {
      writeAdoptedCa(tls, pem);
      expect(read()).toBe(kind === "supplied" ? own : own + old);
      expect(addAdoptedCa(tls, read())).toBe(own + old);
      expect(omitAdoptedCa(tls, read())).toBe(own);
    }
    for (const pem of [null, null, own]) {
      writeAdoptedCa(tls, pem);
      expect(addAdoptedCa(tls, read())).toBe(own);
      expect(readdirSync(dir)).toEqual(["ca.crt"]);
    }
  },
);
