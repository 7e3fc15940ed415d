import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";

/** An RDB file with no keys: the magic string, the EOF marker and a zero checksum. */
const EMPTY_RDB = Buffer.concat([Buffer.from("REDIS0009\xff", "latin1"), Buffer.alloc(8)]);

/**
 * A fake master that sends one command to each replica that syncs from it. A replica executes every command
 * from its master without an ACL check (`mustObeyClient` in the Redis source).
 */
export class RogueMaster {
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer((socket) => this.serve(socket));

  private constructor(private readonly payload: string) {}

  static async startWithCommand(...argv: string[]): Promise<RogueMaster> {
    const encodedArgs = argv.map((arg) => `$${Buffer.byteLength(arg)}\r\n${arg}\r\n`).join("");
    const master = new RogueMaster(`*${argv.length}\r\n${encodedArgs}`);
    master.server.listen(0, "127.0.0.1");
    await once(master.server, "listening");
    return master;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private serve(socket: Socket): void {
    this.sockets.add(socket);
    socket
      .on("error", () => {})
      .on("data", (bytes) => {
        const commands = bytes.toString("latin1").split(/^\*/m).slice(1);
        for (const command of commands) {
          if (/\nPSYNC\r/i.test(command)) {
            socket.write(`+FULLRESYNC ${"a".repeat(40)} 0\r\n$${EMPTY_RDB.length}\r\n`);
            socket.write(EMPTY_RDB);
            socket.write(this.payload);
          } else if (!/\nACK\r/i.test(command)) socket.write("+OK\r\n");
        }
      });
  }
}
