import { expect, it } from "vitest";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { toFailoverIncident } from "./describe-losses.ts";

const toIncident = (fields: Partial<FailoverEntry>) =>
  toFailoverIncident(createFailoverEntry("", 0, { epoch: 1, from: "a", to: "b", ...fields }), undefined);

it("reports a loss with its amount if only the offsets show it", () => {
  expect(toIncident({ aheadBytes: 18_000_000 })).toMatchObject({
    kind: "lost-writes",
    amount: "at least 18 MB",
  });
});

it("reports only a possible loss without evidence", () => {
  expect([toIncident({})?.kind, toIncident({ epoch: null })?.kind]).toEqual(["possible-loss", "power-cut"]);
});

it("reports a loss if only the need for a full resync shows it", () => {
  const entry = createFailoverEntry("", 0, { epoch: 1, from: "a" });
  expect(toFailoverIncident(entry, undefined, true)?.kind).toBe("lost-writes");
});

it("gives the epochs of one gap in the observations one ID", () => {
  const [one, other] = [1, 2].map((epoch) => toIncident({ id: `epoch-${epoch}`, epoch, from: null })?.id);
  expect([one, other]).toEqual(["19700101-000000-unobserved", "19700101-000000-unobserved"]);
});

it("reports nothing if the AOF shows that only the Sentinels' messages were ahead", () => {
  expect(toIncident({ answer: "none", aheadBytes: 300 })).toBeNull();
});
