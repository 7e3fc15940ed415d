import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";

/** The user who has no rights on most systems. */
export const UNPRIVILEGED_UID = 65_534;

/** Only root can start a process of somebody else. */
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

/** A server of another user of this machine, who has taken a free port and notes what he is told. */
export class ForeignListener {
  private output = "";

  private constructor(private readonly child: ChildProcessByStdio<null, Readable, null>) {
    child.stdout.setEncoding("utf8").on("data", (text: string) => (this.output += text));
  }

  static async listen(port: number): Promise<ForeignListener> {
    const child = spawn(process.execPath, ["-e", LISTENER_SCRIPT, String(port)], {
      uid: UNPRIVILEGED_UID,
      gid: UNPRIVILEGED_UID,
      cwd: "/",
      stdio: ["ignore", "pipe", "inherit"],
    });
    const listener = new ForeignListener(child);
    await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
    if (child.exitCode !== null) throw new Error(`port ${port} is not free`);
    return listener;
  }

  /** The text that each connection has sent. */
  getReceivedText(): string[] {
    const textByConnection = new Map<number, string>();
    for (const line of this.output.split("\n").filter((each) => each.startsWith("["))) {
      const [id, text] = JSON.parse(line) as [number, string];
      textByConnection.set(id, (textByConnection.get(id) ?? "") + text);
    }
    return [...textByConnection.values()];
  }

  async stop(): Promise<void> {
    const exited = once(this.child, "exit");
    this.child.kill();
    await exited;
  }
}
