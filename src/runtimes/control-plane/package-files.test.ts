import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { listManualPages, readManualPages } from "./package-files.ts";

it("lists the runbooks and the guides, but no decision records, images or directories", () => {
  const pages = listManualPages();
  expect(pages).toEqual(expect.arrayContaining(["docs/runbooks/master-down.md", "docs/guides/backups.md"]));
  expect(pages.filter((path) => path.includes("decisions") || !path.endsWith(".md"))).toEqual([]);
});

it("reads each page with its path in the package", () => {
  const path = "docs/runbooks/master-down.md";
  expect(readManualPages()).toContainEqual({ path, content: readFileSync(path, "utf8") });
});
