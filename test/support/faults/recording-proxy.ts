import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";

/** A TCP proxy that gives a node a second address, counts the connections to it and records their traffic. */
export class RecordingProxy {
  connections = 0;
  /** The traffic in both directions, as an eavesdropper would read it. */
  traffic = "";
  private readonly sockets = new Set<Socket>();

  private constructor(
    private readonly server: Server,
    private readonly target: { host: string; port: number },
  ) {
    server.on("connection", (socket) => this.forward(socket));
  }

  static async open(target: { host: string; port: number }): Promise<RecordingProxy> {
    const server = createServer();
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return new RecordingProxy(server, target);
  }

  get address(): { host: string; port: number } {
    const { port } = this.server.address() as AddressInfo;
    return { host: "127.0.0.1", port };
  }

  close(): void {
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private forward(socket: Socket): void {
    this.connections++;
    const upstream = connect(this.target);
    for (const side of [socket, upstream]) {
      this.sockets.add(side);
      side.on("data", (bytes) => (this.traffic += bytes.toString("latin1")));
      side.on("error", () => {}); // the close handler tears down both sides
      side.on("close", () => {
        socket.destroy();
        upstream.destroy();
      });
    }
    socket.pipe(upstream).pipe(socket);
  }
}
