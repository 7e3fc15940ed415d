import { expect, it } from "vitest";
import { FINDING_TOPICS, FINDINGS } from "./finding-table.ts";

it("defines each code in exactly one topic", () => {
  const codes = Object.values(FINDING_TOPICS).flatMap((topic) => Object.keys(topic));
  expect(codes.toSorted()).toEqual(Object.keys(FINDINGS).toSorted());
});

it("gives each code its own rank, so that the order does not depend on the order of the checks", () => {
  const ranks = Object.values(FINDINGS).map(({ rank }) => rank);
  expect(ranks.filter((rank, index) => ranks.indexOf(rank) !== index)).toEqual([]);
});
