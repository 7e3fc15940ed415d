import { expect, it } from "vitest";
import { buildStandbyCluster, createUnreachableStatus } from "../../test/support/fixtures/cluster-builder.ts";
import {
  buildPageModel,
  createFixtureConsole,
  fetchPage,
  INCIDENTS,
  LOADED_DATA,
} from "../../test/support/fixtures/console-fixtures.ts";
import { statusResponseSchema } from "./openapi.ts";

const fetchStandbyPage = (path: string, fixture = buildStandbyCluster()) => {
  const snapshot = { ...fixture.snapshot, incidents: [INCIDENTS.possible] };
  return fetchPage(path, { ...LOADED_DATA, ...fixture.availability, snapshot }, fixture);
};

it("shows a healthy standby's lag, and neither a missing master nor Sentinels", async () => {
  const { html, text } = await fetchStandbyPage("/");
  expect(html).toContain('data-state="healthy"');
  expect(text).toContain(
    "standby of shop, complete up to 2026-01-02 03:04:01 UTC (4s ago); the source is archiving",
  );
  expect(text).not.toMatch(/NO WRITES|Failing|Sentinel|verified backup/);
  expect(html).not.toContain("box bad");
});

it("shows a stopped standby as degraded, with the cause", async () => {
  const { html, text } = await fetchStandbyPage(
    "/",
    buildStandbyCluster({ problem: { kind: "store", message: "timeout" } }),
  );
  expect(html).toContain('data-state="degraded"');
  expect(text).toContain("the standby has stopped: timeout");
});

it.each(["/", "/nodes", "/nodes/redis-1", "/nodes/redis-2", "/backups", "/jobs"])(
  "offers only `up` on %s",
  async (path) => {
    const { status, html } = await fetchStandbyPage(
      path,
      buildStandbyCluster({}, createUnreachableStatus("down")),
    );
    expect(status).toBe(200);
    expect(html.match(/\/job\/\w+/g)).toEqual(["/job/up"]);
  },
);

it("is not ready, and documents the standby field of its status", async () => {
  const fixture = buildStandbyCluster();
  const { app } = createFixtureConsole(fixture.topology, buildPageModel(fixture, fixture.availability));
  const readiness = await app.request("/readiness");
  expect([readiness.status, await readiness.text()]).toEqual([
    503,
    expect.stringContaining("standby of shop"),
  ]);
  const status = statusResponseSchema.parse(await (await app.request("/api/status")).json());
  expect(status.standby).toMatchObject({ source: "shop", sourceArchiving: true });
});
