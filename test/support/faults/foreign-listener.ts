import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";

/** The UID and GID of the unprivileged `nobody` account on most systems. */
export const UNPRIVILEGED_UID = 65_534;

/** True if the tests cannot start a process as another OS user, which requires root. */
export const isNonRoot = process.getuid?.() !== 0;

const LISTENER_SCRIPT = `
let count = 0;
require("node:net").createServer((socket) => {
  const id = count++;
  socket.setEncoding("latin1").on("error", () => {}).on("data", (text) => {
    console.log(JSON.stringify([id, text]));
    socket.write("+OK\\r\\n");
  });
}).listen(Number(process.argv[1]), "127.0.0.1", () => console.log("ready"));`;

/**
 * A TCP server that runs as another OS user on this host. It records everything it receives and always
 * replies `+OK`.
 */
export class ForeignListener {
  private output = "";

  private constructor(private readonly child: ChildProcessByStdio<null, Readable, null>) {
    child.stdout.setEncoding("utf8").on("data", (text: string) => (this.output += text));
  }

  /** Starts the listener on `port` of 127.0.0.1. Throws if the port is in use. */
  static async listen(port: number): Promise<ForeignListener> {
    const child = spawn(process.execPath, ["-e", LISTENER_SCRIPT, String(port)], {
      uid: UNPRIVILEGED_UID,
      gid: UNPRIVILEGED_UID,
      cwd: "/",
      stdio: ["ignore", "pipe", "inherit"],
    });
    const listener = new ForeignListener(child);
    await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
    if (child.exitCode !== null) throw new Error(`port ${port} is already in use`);
    return listener;
  }

  /** Returns the text received so far, one string per connection. */
  getReceivedText(): string[] {
    const textByConnection = new Map<number, string>();
    for (const line of this.output.split("\n").filter((each) => each.startsWith("["))) {
      const [id, text] = JSON.parse(line) as [number, string];
      textByConnection.set(id, (textByConnection.get(id) ?? "") + text);
    }
    return [...textByConnection.values()];
  }

  async stop(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const exited = once(this.child, "exit");
    this.child.kill();
    await exited;
  }
}
