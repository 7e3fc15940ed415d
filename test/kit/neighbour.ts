import { spawn, type ChildProcessByStdio } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";

/** The user who has no rights on most systems. */
export const NOBODY = 65_534;

/** Only root can start a process of somebody else. */
export const isAlone = process.getuid?.() !== 0;

const SERVER = `
let count = 0;
require("node:net").createServer((socket) => {
  const id = count++;
  socket.setEncoding("latin1").on("error", () => {}).on("data", (text) => {
    console.log(JSON.stringify([id, text]));
    socket.write("+OK\\r\\n");
  });
}).listen(Number(process.argv[1]), "127.0.0.1", () => console.log("ready"));`;

/** A server of another user of this machine, who has taken a free port and notes what he is told. */
export class Neighbour {
  private text = "";

  private constructor(private readonly child: ChildProcessByStdio<null, Readable, null>) {
    child.stdout.setEncoding("utf8").on("data", (text: string) => (this.text += text));
  }

  static async at(port: number): Promise<Neighbour> {
    const child = spawn(process.execPath, ["-e", SERVER, String(port)], {
      uid: NOBODY,
      gid: NOBODY,
      cwd: "/",
      stdio: ["ignore", "pipe", "inherit"],
    });
    const neighbour = new Neighbour(child);
    await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
    if (child.exitCode !== null) throw new Error(`port ${port} is not free`);
    return neighbour;
  }

  /** The text that each connection has sent. */
  heard(): string[] {
    const said = new Map<number, string>();
    for (const line of this.text.split("\n").filter((each) => each.startsWith("["))) {
      const [id, text] = JSON.parse(line) as [number, string];
      said.set(id, (said.get(id) ?? "") + text);
    }
    return [...said.values()];
  }

  async stop(): Promise<void> {
    const ended = once(this.child, "exit");
    this.child.kill();
    await ended;
  }
}
