import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";

/** Starts a process whose standard input and output are a new connection to the console. */
type ConsoleConnector = () => ChildProcessWithoutNullStreams;

/**
 * A local port that leads to a console on a host, but only between `open` and `close`. At other times, any user of that
 * host can listen on the console's port. `ssh -L` would forward from the start, and for as long as a browser is connected.
 */
export class ConsoleTunnel {
  private readonly server = createServer((socket) => this.forward(socket));
  private readonly sockets = new Set<Socket>();
  private connect: ConsoleConnector | null = null;

  /** Reserves the local port. Rejects with the system's error if that fails. */
  async listen(host: string, port: number): Promise<void> {
    await once(this.server.listen(port, host), "listening");
  }

  /** Starts forwarding. Does nothing after `close`. */
  open(connect: ConsoleConnector): void {
    if (this.server.listening) this.connect = connect;
  }

  /** Releases the port, and ends all connections. */
  close(): void {
    this.connect = null;
    this.server.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private forward(socket: Socket): void {
    if (this.connect === null) return void socket.destroy();
    const child = this.connect();
    this.sockets.add(socket);
    for (const each of [socket, child, child.stdin]) each.on("error", () => socket.destroy());
    socket.once("close", () => {
      this.sockets.delete(socket);
      child.kill();
      for (const stream of child.stdio) stream?.destroy(); // the shared SSH connection would keep them open
    });
    socket.pipe(child.stdin);
    child.stdout.pipe(socket);
    child.stderr.resume();
  }
}
