import { describe, expect, it } from "vitest";
import { renderNotes, renderTemplates, type RenderedObject } from "../support/kubernetes/helm.ts";

const listSets = (objects: RenderedObject[]) => objects.filter(({ kind }) => kind === "StatefulSet");

/** Returns the volume sizes of a Sentinel, a data node and the supervisor. */
const listSizes = (objects: RenderedObject[]) =>
  JSON.stringify(listSets(objects)).match(/(?<="storage":")\w+/g);

describe("the default volume sizes", () => {
  it.each([
    [{}, "2Gi", "4Gi"],
    [{ size: "large" }, "128Gi", "130Gi"],
    [{ config: { redis: { config: { maxmemory: "300mb" } } } }, "3Gi", "5Gi"],
    [{ config: { redis: { config: { maxmemory: 0 } } } }, "8Gi", "10Gi"],
    [{ replica: { persistence: { size: "20Gi" } } }, "20Gi", "4Gi"],
  ])("of a new cluster with %j are %s and %s", async (values, data, supervisor) => {
    expect(listSizes(await renderTemplates(values))).toEqual(["1Gi", data, supervisor]);
  });

  it("stay the same when maxmemory changes, with a warning if they are too small", async () => {
    const existing = listSets(await renderTemplates({ size: "small" }));
    for (const size of ["dev", "medium"])
      expect(listSizes(await renderTemplates({ size }, { existing }))).toEqual(["1Gi", "8Gi", "10Gi"]);
    expect(await renderNotes({ size: "dev" }, existing)).not.toContain("Warning:");
    expect(await renderNotes({ size: "medium" }, existing)).toMatch(/Warning: cache-redis .*8Gi.*32Gi/);
  });

  it("are refused if the chart cannot look up the deployed sizes", async () => {
    await expect(renderTemplates({}, { existing: null })).rejects.toThrow(
      /replica.persistence.size: .*2Gi[^]*supervisor.persistence.size: .*4Gi/,
    );
  });
});
