import { expect, it } from "vitest";
import type { RedisConnection } from "../../../redis/connection.ts";
import { listMissingDefinitions } from "./missing-definitions.ts";

const withIndexes = (indexes: unknown) =>
  ({ callPipelinedBinary: async () => [[], indexes] }) as unknown as RedisConnection;

it("lists the search indexes that the master lacks, or cannot list", async () => {
  const source = withIndexes([Buffer.from("users"), "books"]);
  const listMissing = async (reply: unknown) =>
    (await listMissingDefinitions(source, withIndexes(reply))).searchIndexes;
  expect(await listMissing(["users"])).toEqual(["books"]);
  expect(await listMissing(new Error("ERR unknown command"))).toEqual(["books", "users"]);
});
