import { expect, it } from "vitest";
import * as z from "zod";
import { InMemoryHosts } from "../../../test/support/in-memory-hosts.ts";
import type { StateRecord } from "../../state/cluster-store.ts";

const RECORD: StateRecord<string[]> = { name: "writers", schema: z.array(z.string()) };

const append = (hosts: InMemoryHosts, name: string) =>
  hosts.openStore(name).update(RECORD, (before) => [...(before ?? []), name]);

it("keeps every update when all hosts update a record at once", async () => {
  const hosts = new InMemoryHosts();
  await Promise.all(["a", "b", "c"].map((name) => append(hosts, name)));
  expect((await hosts.openStore("a").read(RECORD))?.toSorted()).toEqual(["a", "b", "c"]);
});

it("refuses an update on an isolated host, and bases its next one on the updates that it missed", async () => {
  const hosts = new InMemoryHosts();
  hosts.isolate("a");
  await append(hosts, "b");
  await expect(append(hosts, "a")).rejects.toThrow("host b is unreachable");
  hosts.isolate();
  await append(hosts, "a");
  expect(await hosts.openStore("c").read(RECORD)).toEqual(["b", "a"]);
});
