import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { fetchPage, INCIDENTS } from "../../../test/support/fixtures/console-fixtures.ts";
import type { Incident } from "../../cluster/incident.ts";

const { acknowledged, possible, deletion, damage } = INCIDENTS;

const fetchWith = (incidents: Incident[], path = "/incidents") =>
  fetchPage(path, { snapshot: { ...buildDefaultCluster().snapshot, incidents } });

it("lists the open losses first, and offers to acknowledge only the open incidents", async () => {
  const gap: Incident = { ...damage, id: "gap", kind: "archive-gap", time: deletion.time + 1 };
  const { html, text } = await fetchWith([damage, acknowledged, possible, deletion, gap]);
  const listIds = (pattern: RegExp) => [...html.matchAll(pattern)].map(([, id]) => id);
  const open = [deletion.id, gap.id, possible.id, damage.id];
  expect(listIds(/<li data-key="(.*?)"/g)).toEqual([...open, acknowledged.id]);
  expect(listIds(/href="\/job\/acknowledge\?incident=(.*?)"/g)).toEqual(open);
  expect(text).toMatch(/Acknowledged by Anna at 2026-.* Note replayed the writes/);
});

it("shows the evidence of an incident, and its remedy as a command", async () => {
  const { html, text } = await fetchWith([possible]);
  expect(text).toContain(possible.message);
  expect(text).toMatch(/Node redis-slave-1 .*copy-redis-slave-1 .*copy-redis-slave-2/);
  expect(html).toContain(`<code>vedette restore ${possible.safetyCopy} --keys &#39;*&#39; --dry-run</code>`);
  expect((await fetchWith([deletion])).text).toContain("the cluster lost 20000 keys in database 0");
});

it("shows a damaged record as an incident of unknown time", async () => {
  const { text } = await fetchWith([damage]);
  expect(text).toContain("Detected unknown");
  expect(text).not.toContain("No incident");
});

it("does not claim that no incident is open if the list may be incomplete", async () => {
  expect((await fetchWith([])).text).toContain("No incident awaits review");
  const unreachableHosts = new Map([["host-2", "timeout"]]);
  for (const overrides of [
    { isExpired: true },
    { snapshot: { ...buildDefaultCluster().snapshot, unreachableHosts } },
  ]) {
    const { text } = await fetchPage("/incidents", overrides);
    expect(text).toContain("may be missing");
    expect(text).not.toContain("No incident");
  }
});

it("renders the text of an incident neither as markup nor as a command", async () => {
  const text = "<img src=x> `rm -rf`";
  const acknowledgment = { by: text, at: 1, reason: text };
  const { html } = await fetchWith([{ ...acknowledged, message: text, amount: text, acknowledgment }]);
  expect(html).not.toMatch(/<img|<code>rm/);
  expect(html.split("&lt;img")).toHaveLength(5);
});

it.each([
  [[deletion], "1 incident awaits review, with data loss"],
  [[possible], undefined],
  [[acknowledged, damage], undefined],
])("shows only open losses in the banner, which stays healthy: %#", async (incidents, expected) => {
  const { html } = await fetchWith(incidents, "/wall");
  expect(html).toContain('data-state="healthy"');
  expect(/class="loss"[^>]*>(.*?)</s.exec(html)?.[1]).toBe(expected);
});
