import { once } from "node:events";
import { Hono } from "hono";
import { expect, it } from "vitest";
import { SseStreamServer } from "./console-limits.ts";

it("closes an idle stream if its session cannot be checked", async () => {
  const streams = new SseStreamServer(() => {
    throw new Error("cannot read the password");
  });
  const app = new Hono().get("/live/all", (request) =>
    streams.serve(request, async function* (signal) {
      await once(signal, "abort");
      yield* [];
    }),
  );
  expect(await (await app.request("/live/all")).text()).toBe("");
});
