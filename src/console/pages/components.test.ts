import { expect, it } from "vitest";
import { highlightCommands } from "./components.ts";

it.each([
  [
    "then run vedette connect redis-master -- ACL LOG RESET",
    ["vedette connect redis-master -- ACL LOG RESET"],
  ],
  [
    "run vedette connect redis-sentinel-1 -- SENTINEL REMOVE shop, then vedette restart redis-sentinel-1",
    ["vedette connect redis-sentinel-1 -- SENTINEL REMOVE shop", "vedette restart redis-sentinel-1"],
  ],
])("renders each whole command as code in: %s", async (text, commands) => {
  const markup = (await highlightCommands(text)).toString();
  expect([...markup.matchAll(/<code>(.*?)<\/code>/g)].map(([, command]) => command)).toEqual(commands);
});
