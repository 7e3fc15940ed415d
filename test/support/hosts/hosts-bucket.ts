import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import { startSwift } from "../recovery/swift-server.ts";
import { HOST_NAMES, SSH_CONFIG } from "./test-hosts.ts";

/** Returns the address at which the hosts reach this machine. */
export function getWorkstationAddress(): string {
  const args = ["-F", SSH_CONFIG, HOST_NAMES[0] ?? "", "echo $SSH_CONNECTION"];
  return execFileSync("ssh", args, { encoding: "utf8" }).split(" ")[0] ?? "";
}

/** Starts an S3 server with the bucket `my-backups`, which the hosts reach at `address`. Returns its endpoint and credentials. */
export async function startBucket(address: string): Promise<{ endpoint: string; env: NodeJS.ProcessEnv }> {
  const swift = await startSwift();
  onTestFinished(() => swift.stop());
  await swift.createBucket("my-backups");
  const relay = createServer((client) => {
    const server = connect(Number(new URL(swift.endpoint).port), "127.0.0.1");
    client.on("error", () => server.destroy()).pipe(server);
    server.on("error", () => client.destroy()).pipe(client);
  });
  await once(relay.listen(0, address), "listening");
  onTestFinished(() => void relay.close());
  return {
    endpoint: `http://${address}:${(relay.address() as AddressInfo).port}`,
    env: { AWS_ACCESS_KEY_ID: swift.accessKey, AWS_SECRET_ACCESS_KEY: swift.secretKey },
  };
}
