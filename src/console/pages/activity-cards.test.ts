import { expect, it } from "vitest";
import { createActivityReport } from "../../../test/support/fixtures/activity-fixtures.ts";
import { renderActivityCards } from "./activity-cards.ts";

it("renders one card for the main thread and one for the connections", async () => {
  const page = String(await renderActivityCards(createActivityReport()));
  expect(page).toMatch(/id="main-thread".*KEYS.*id="connections".*report-\*/s);
});
