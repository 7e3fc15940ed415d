import { expect, it } from "vitest";
import { createActivityReport } from "../../../../test/support/fixtures/activity-fixtures.ts";
import { NO_COLORS } from "../../../terminal/colors.ts";
import { renderActivity } from "./render-activity.ts";

it("renders the main thread and the connections", () => {
  expect(renderActivity(createActivityReport(), NO_COLORS).join("\n")).toMatchInlineSnapshot(`
    "Main thread: redis-master was 98% busy over 4.0 s; a PING takes 47 ms
    COMMAND      TIME  CALLS/S      MEAN  LIKELY CLIENT
    KEYS          95%      475      2 ms  report-* (user app, 30 connections from 10.0.0.5)
    GET            1%     2500  0.004 ms  -
    unexplained    2%        -         -  -

    Connections: redis-master has 40 of at most 10000 (maxclients)
    CLIENT    USER  HOST      COUNT  IDLE  BUFFERS  LAST COMMAND
    report-*  app   10.0.0.5     30     0  600 KiB  KEYS"
  `);
});

it("says that a report is the supervisor's, and that its clients are unknown", () => {
  const text = renderActivity(
    createActivityReport({ source: "supervisor", clientGroups: null }),
    NO_COLORS,
  ).join("\n");
  expect(text).toContain("The supervisor recorded this at");
  expect(text).toContain("The clients are unknown");
});
