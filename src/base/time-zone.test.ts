import { afterEach, expect, it, vi } from "vitest";
import { findUnsupportedTimeZone } from "./time-zone.ts";

afterEach(() => void vi.unstubAllEnvs());

it.each([
  undefined,
  "",
  "UTC",
  "UTC0",
  "Etc/GMT-3",
  ":Europe/Berlin",
  "Australia/Lord_Howe",
  "EST5EDT",
  "JST-9",
])("accepts TZ=%s", (zone) => {
  vi.stubEnv("TZ", zone);
  expect(findUnsupportedTimeZone()).toBeNull();
});

it.each([
  "CET-1CEST,M3.5.0,M10.5.0/3",
  "GMT0BST",
  "IST-5:30",
  "<+03>-3",
  "Europe/Berln",
  "CEST",
  "/usr/share/zoneinfo/Europe/Berlin",
])("reports TZ=%s, which Node.js does not follow", (zone) => {
  vi.stubEnv("TZ", zone);
  expect(findUnsupportedTimeZone()).toBe(zone);
});
