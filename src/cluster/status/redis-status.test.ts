import { expect, it } from "vitest";
import { countOnlineReplicas } from "./redis-status.ts";

const createReplica = (port: number, state = "online") => ({
  host: "127.0.0.1",
  port,
  state,
  offset: 0,
  lagSeconds: 0,
});

it("does not count the backlog reader, tools or replicas that are still syncing", () => {
  const replicas = [
    createReplica(6380),
    createReplica(6380),
    createReplica(0),
    createReplica(6381, "send_bulk"),
    createReplica(6382),
  ];
  expect(countOnlineReplicas({ replicas })).toBe(2);
});
