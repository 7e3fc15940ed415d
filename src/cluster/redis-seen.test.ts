import { expect, it } from "vitest";
import { countOnlineReplicas } from "./redis-seen.ts";

const replica = (port: number, state = "online") => ({ host: "127.0.0.1", port, state, lagSeconds: 0 });

it("does not count the backlog reader, tools or replicas that are still syncing", () => {
  const replicas = [replica(6380), replica(6380), replica(0), replica(6381, "send_bulk"), replica(6382)];
  expect(countOnlineReplicas({ replicas })).toBe(2);
});
