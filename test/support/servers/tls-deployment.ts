import { execFileSync } from "node:child_process";
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Address } from "../../../src/cluster/snapshot.ts";
import { withConnection } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import {
  issueCertificateChain,
  writeCertificateFiles,
  type CertificateChain,
} from "../tls/certificate-chain.ts";
import { ExternalServer, listNodeLines, waitForText } from "./external-deployment.ts";

export const OLD_PASSWORD = "ancient";

/** An unmanaged deployment that accepts only TLS. Its servers and Sentinels share one certificate and one CA file. */
export class TlsDeployment {
  readonly replicas: ExternalServer[] = [];
  readonly sentinels: ExternalServer[] = [];

  private constructor(
    readonly master: ExternalServer,
    readonly chain: CertificateChain,
    readonly dir: string,
  ) {}

  /** Starts the master, which requires client certificates unless `lines` say otherwise. */
  static async start(
    options: { chain?: CertificateChain; tlsLines?: string[]; lines?: string[]; binary?: string } = {},
  ): Promise<TlsDeployment> {
    const { chain = await issueCertificateChain(), tlsLines = [], lines = [], binary } = options;
    const dir = mkdtempSync(join(tmpdir(), "vedette-old-tls-"));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    writeCertificateFiles(dir, chain);
    appendFileSync(join(dir, "root.crt"), chain.root);
    const files = { "ca-cert": "ca.crt", cert: "redis.crt", key: "redis.key" };
    const fileLines = Object.entries(files).map(([name, file]) => `tls-${name}-file ${join(dir, file)}`);
    const tls = {
      lines: [...fileLines, "tls-replication yes", ...tlsLines],
      // Some tests give the server an invalid certificate.
      client: { ...getKeyPair(chain), rejectUnauthorized: false },
    };
    const all = [...listNodeLines(OLD_PASSWORD), ...lines];
    return new TlsDeployment(await ExternalServer.start(OLD_PASSWORD, all, [], binary, tls), chain, dir);
  }

  /** The file for `--ca`. */
  get rootFile(): string {
    return join(this.dir, "root.crt");
  }

  /** Runs the `cat` command of a preflight refusal, and reloads the CA file as it advises. */
  async followTrustAdvice(refusal: string): Promise<void> {
    const command = /cat [^\s`]+ >>CA_FILE/.exec(refusal.replaceAll(/\s+/g, " "))?.[0];
    if (command === undefined) throw new Error(`no command in: ${refusal}`);
    const file = join(this.dir, "ca.crt");
    execFileSync("sh", ["-c", command.replace("CA_FILE", file)]);
    for (const server of [this.master, ...this.replicas])
      await server.call("CONFIG", "SET", "tls-ca-cert-file", file);
    for (const sentinel of this.sentinels) {
      await sentinel.restart();
      const id = String(await sentinel.call("SENTINEL", "MYID")).slice(0, 8);
      await waitForText(() => this.master.call("CLIENT", "LIST", "TYPE", "pubsub"), id);
    }
  }

  /** Returns true if a server of the cluster accepts a client certificate from this deployment's CA. */
  async isTrustedBy({ host, port }: Address, clusterCaFile: string): Promise<boolean> {
    const tls = { ...getKeyPair(this.chain), ca: readFileSync(clusterCaFile) };
    return withConnection({ host, port, tls, timeoutMs: 10_000 }, (redis) => redis.call("PING")).then(
      () => true,
      (error: unknown) => {
        if (error instanceof RedisError && ["auth", "tls", "closed"].includes(error.kind))
          return error.kind === "auth";
        throw error;
      },
    );
  }

  async stop(): Promise<void> {
    await Promise.all([...this.sentinels, ...this.replicas, this.master].map((each) => each.stop()));
  }
}

function getKeyPair({ leaf, intermediate }: CertificateChain): { cert: string; key: string } {
  return { cert: leaf.cert + intermediate, key: leaf.key };
}
