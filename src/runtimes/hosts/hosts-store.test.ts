import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { expect, it } from "vitest";
import { InMemoryHosts } from "../../../test/support/fakes/in-memory-hosts.ts";

const NAME = "lost-writes/1.aof";
const UNKNOWN_MESSAGE = "it may be on host c, which is unreachable or excluded";

async function createHostsWithBlob(holder: string) {
  const hosts = new InMemoryHosts();
  const getBlob = (hostName: string, excluded?: string[]) =>
    hosts.openStore(hostName, excluded).getBlob(NAME);
  await getBlob(holder).write(Readable.from([Buffer.from("writes")]));
  return { hosts, getBlob };
}

it("does not report a blob as missing or deleted while the host that has it is unreachable", async () => {
  const { hosts, getBlob } = await createHostsWithBlob("c");
  hosts.isolate("c");
  await expect(getBlob("a").exists()).rejects.toThrow(UNKNOWN_MESSAGE);
  await expect(text(getBlob("a").read())).rejects.toThrow(UNKNOWN_MESSAGE);
  await expect(getBlob("a").delete()).rejects.toThrow(UNKNOWN_MESSAGE);
  hosts.isolate();
  await getBlob("a").delete();
  expect(await getBlob("a").exists()).toBe(false);
});

it("does not report a blob as missing if the host that has it is excluded", async () => {
  const { getBlob } = await createHostsWithBlob("c");
  await expect(getBlob("a", ["c"]).exists()).rejects.toThrow(UNKNOWN_MESSAGE);
});

it.each(["a", "b"])(
  "reads and deletes a blob on host %s while another host is unreachable",
  async (holder) => {
    const { hosts, getBlob } = await createHostsWithBlob(holder);
    hosts.isolate("c");
    expect(await text(getBlob("a").read())).toBe("writes");
    await getBlob("a").delete();
    hosts.isolate();
    expect(await getBlob("a").exists()).toBe(false);
  },
);
