import { describe, expect, it } from "vitest";
import { findAlertNotificationFailures } from "./notification-failures.ts";
import { parseLogLine } from "./log-lines.ts";

/** Log format of Alertmanager 0.25. */
const ATTEMPT = String.raw`ts=2026-12-21T15:21:00.546Z caller=notify.go:732 level=warn component=dispatcher receiver=operators integration=webhook[0] msg="Notify attempt failed, will retry later" attempts=1 err="Post \"http://nowhere.invalid/secret\": dial tcp: lookup nowhere.invalid on 10.0.0.2:53: no such host"`;
const GIVEN_UP = String.raw`ts=2026-12-21T15:21:10.541Z caller=dispatch.go:352 level=error component=dispatcher msg="Notify for alerts failed" num_alerts=1 err="people/webhook[1]: notify retry canceled due to unrecoverable error after 2 attempts: unexpected status code 404: http://127.0.0.1:18099/secret: no such hook; people/email[0]: notify retry canceled after 7 attempts: establish connection to server: dial tcp 127.0.0.1:1: connect: connection refused"`;
/** Log format of Alertmanager 0.28 and later. */
const NEWER = String.raw`time=2026-12-21T15:21:00.546Z level=WARN source=notify.go:872 msg="Notify attempt failed, will retry later" component=dispatcher receiver=test integration=slack[0] aggrGroup="{}:{id=\"7\"}" attempts=1 err="Post \"<redacted>\": EOF"`;

const listFailures = (lines: readonly string[], receiver?: string) => [
  ...findAlertNotificationFailures(
    lines.map((text) => parseLogLine("redis-alertmanager", text, null)),
    receiver,
  ),
];

describe("failed notifications in the Alertmanager log", () => {
  it("reports the integration and the reason, but not the URL, which may contain a secret", () => {
    const reason = "dial tcp: lookup nowhere.invalid on 10.0.0.2:53: no such host";
    expect(listFailures([ATTEMPT])).toEqual([["webhook[0]", { reason, final: false }]]);
    expect(listFailures([NEWER])).toEqual([["slack[0]", { reason: "EOF", final: false }]]);
  });

  it("reports every abandoned notification in a single log line", () => {
    expect(listFailures([GIVEN_UP])).toEqual([
      ["webhook[1]", { reason: "unexpected status code 404: <URL>: no such hook", final: true }],
      [
        "email[0]",
        {
          reason: "establish connection to server: dial tcp 127.0.0.1:1: connect: connection refused",
          final: true,
        },
      ],
    ]);
  });

  it("filters by receiver", () => {
    expect(listFailures([ATTEMPT, GIVEN_UP, NEWER], "test").map(([integration]) => integration)).toEqual([
      "slack[0]",
    ]);
  });
});
