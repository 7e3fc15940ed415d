import { expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { checkReplicationTransport } from "./source-requirements.ts";

it.each([
  ["redis.example.com", expect.objectContaining({ next: expect.stringContaining("tls-expected-peer-name") })],
  ["", null],
])(
  "refuses a server only if it expects a peer name (%j) that generated certificates lack",
  async (name, expected) => {
    const { topology } = parseTestTopology("security: on\n");
    const settings: Record<string, string> = { "tls-replication": "yes", "tls-expected-peer-name": name };
    const call = async (_: string, __: string, key: string) => [key, settings[key]];
    const redis = { host: "10.0.0.5", port: 6379, call } as unknown as RedisConnection;
    expect(await checkReplicationTransport(topology, redis)).toEqual(expected);
  },
);
