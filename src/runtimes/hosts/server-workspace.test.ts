import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { getStatePaths } from "../../state/state-paths.ts";
import { createDirectAccess } from "../local/server-access.ts";
import { connectToServerAgent, createServerAgentServer } from "./server-agent.ts";
import { openServerWorkspace } from "./server-workspace.ts";
import { createWorkspaceService } from "./workspace-service.ts";

const POLL = { timeout: 10_000 };

async function openTestWorkspace(signal?: AbortSignal) {
  const dir = mkdtempSync(join(tmpdir(), "vedette-workspace-"));
  const [socket, root] = [join(dir, "s"), join(dir, "workspaces")];
  const paths = getStatePaths({ runtime: "hosts", stateDir: join(dir, "shop") });
  const access = createDirectAccess({ redis: { nodes: [] } }, paths, paths.serverRoot);
  mkdirSync(join(root, "leftover"), { recursive: true });
  const server = createServerAgentServer({ ...access, workspaces: createWorkspaceService(root) });
  await once(server.listen(socket), "listening");
  const workspace = await openServerWorkspace(socket, { holdsData: true, signal });
  onTestFinished(async () => {
    await workspace.close();
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  return { dir, root, socket, workspace };
}

it("runs a program on copies of the files, without links, and returns its result", async () => {
  const { dir, root, workspace } = await openTestWorkspace();
  mkdirSync(join(dir, "é a"));
  writeFileSync(join(dir, "é a", "file"), "data");
  writeFileSync(join(dir, "secret"), "key");
  symlinkSync(join(dir, "secret"), join(dir, "é a", "link"));
  for (const name of ["é a", "missing"]) await workspace.upload(dir, name);
  const result = await workspace.run(["sh", "-c", "cat */* | tee saved; echo failed >&2; exit 3"]);
  expect(result).toEqual({ code: 3, exitSignal: null, stdout: "data", stderr: "failed\n", isCut: false });
  await workspace.download(dir, "saved");
  expect(readFileSync(join(dir, "saved"), "utf8")).toBe("data");
  await workspace.close();
  expect(readdirSync(root)).toEqual([]);
});

it("reports that it has cut a program's output", async () => {
  const { workspace } = await openTestWorkspace();
  const result = await workspace.run(["sh", "-c", "yes | head -c 3000000"]);
  await workspace.close();
  expect([result.code, result.isCut]).toEqual([0, true]);
});

it("forwards a socket, and closes the connections that arrive before the program listens", async () => {
  const { dir, workspace } = await openTestWorkspace();
  await workspace.forwardSocket(join(dir, "local"), "remote");
  const ask = () => {
    const client = connect(join(dir, "local"));
    client.write("ping");
    return text(client).catch(() => "");
  };
  expect(await ask()).toBe("");
  const server = `net.createServer((c) => c.on("data", (data) => c.end(data + " pong"))).listen("remote")`;
  const result = workspace.run([process.execPath, "-e", server]);
  await expect.poll(ask, POLL).toBe("ping pong");
  await workspace.close();
  expect(await result.catch(() => null)).not.toMatchObject({ code: 0 });
});

it("kills the programs and deletes the files when the caller disconnects", async () => {
  const controller = new AbortController();
  const { dir, root, workspace } = await openTestWorkspace(controller.signal);
  const pidFile = join(dir, "pid");
  const result = workspace.run([
    "sh",
    "-c",
    `echo $$ >${pidFile}.new; mv ${pidFile}.new ${pidFile}; sleep 600; true`,
  ]);
  await expect.poll(() => existsSync(pidFile), POLL).toBe(true);
  controller.abort();
  await expect(result).rejects.toThrow("no reply from the server agent");
  await expect.poll(() => readdirSync(root), POLL).toEqual([]);
  expect(() => process.kill(Number(readFileSync(pidFile, "utf8")), 0)).toThrow("ESRCH");
});

it("refuses a file that would fill the volume", async () => {
  const { root, socket } = await openTestWorkspace();
  const [id = ""] = readdirSync(root);
  await expect(
    connectToServerAgent(socket).workspaces.write(Readable.from(["data"]), id, "dump.rdb", 2 ** 60),
  ).rejects.toThrow("a temporary copy of dump.rdb needs");
});
