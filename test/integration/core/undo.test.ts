import { expect, it } from "vitest";
import { listReasons, useUndoCluster } from "../../support/undo/undo-cluster.ts";

const { send, damage, undo, followAdvice } = useUndoCluster();

it("undoes bad writes with the later ones, lists a key that it cannot repair exactly, and prints the way forward", async () => {
  await send(
    "HSET cart book 1",
    "MSET price:1 5 price:2 5 visits 100",
    "RPUSH queue a b",
    "HSET account eur 100",
  );
  const period = await damage("DEL cart visits queue account", "MSET price:1 0 price:2 0 junk 1");
  await send(
    "HSET cart pen 2",
    "SET price:2 7",
    "INCR visits",
    "RPUSH queue x y",
    "LPOP queue",
    "HINCRBYFLOAT account eur 5",
  );

  const result = await undo(period, "*");
  expect(result).toMatchObject({ code: 1, affected: 7, replaced: 3, deleted: 1, replacedByClients: 1 });
  expect(listReasons(result)).toEqual({ queue: "consumed", account: "overwritten" });
  expect(await send("HGETALL cart", "MGET price:1 price:2 visits junk", "LRANGE queue 0 -1")).toEqual([
    ["book", "1", "pen", "2"],
    ["5", "7", "101", null],
    ["y"],
  ]);

  expect(await followAdvice(result, "consumed")).toMatchObject({ replaced: 1, unchanged: 4, skipped: 1 });
  expect(await send("LRANGE queue 0 -1", "GET visits")).toEqual([["a", "b", "y"], "101"]);
});
