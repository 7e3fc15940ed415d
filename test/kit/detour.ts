import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";

/** Another address of a node: what connects to it is at the node, and was counted and heard. */
export class Detour {
  connections = 0;
  /** The traffic of both sides, as somebody who sits between them reads it. */
  heard = "";
  private readonly sockets = new Set<Socket>();

  private constructor(
    private readonly server: Server,
    private readonly to: { host: string; port: number },
  ) {
    server.on("connection", (socket) => this.pass(socket));
  }

  static async open(to: { host: string; port: number }): Promise<Detour> {
    const server = createServer();
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new Detour(server, to);
  }

  get address(): { host: string; port: number } {
    const { port } = this.server.address() as AddressInfo;
    return { host: "127.0.0.1", port };
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private pass(socket: Socket): void {
    this.connections++;
    const there = connect(this.to);
    for (const each of [socket, there]) {
      this.sockets.add(each);
      each.on("data", (bytes) => (this.heard += bytes.toString("latin1")));
      each.on("error", () => {}); // what breaks on one side ends on the other
      each.on("close", () => {
        socket.destroy();
        there.destroy();
      });
    }
    socket.pipe(there).pipe(socket);
  }
}
