import { once } from "node:events";
import { connect } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { parseTopology } from "../../config/load-topology.ts";
import type { Context } from "../../engine/context.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { listenForReplica } from "./replica-listener.ts";

it("agrees only to the REPLCONF options that do not change the stream", async () => {
  const { topology } = parseTopology("", "/project/vedette.yaml", "vedette.yaml");
  const ctx = { topology, secrets: { passwords: null } } as Context;
  const { address, server } = await listenForReplica(ctx, topology.redis.nodes[0], () => {});
  const socket = connect(address);
  onTestFinished(() => {
    socket.destroy();
    server.close();
  });
  const send = async (...args: string[]) => {
    socket.write(encodeRespCommand(["REPLCONF", ...args]));
    return String(await once(socket, "data"));
  };
  expect(await send("compression", "3")).toMatch(/^-ERR/);
  expect(await send("capa", "eof", "rdb-channel", "1")).toMatch(/^-ERR/);
  expect(await send("capa", "eof", "capa", "psync2")).toBe("+OK\r\n");
});
