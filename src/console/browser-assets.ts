import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import type { Hono } from "hono";
import { readBaseCss } from "../html/html.ts";
import { resolvePackageFile } from "../runtimes/control-plane/package-files.ts";

/** The content types of the files that scripts/build.mjs bundles from `browser/`. */
const CONTENT_TYPES = {
  "style.css": "text/css; charset=utf-8",
  "live.js": "text/javascript; charset=utf-8",
  "charts.js": "text/javascript; charset=utf-8",
};

/** Registers the routes for the stylesheet and the scripts. Each file is read and compressed once. */
export function registerAssetRoutes(app: Hono): void {
  for (const [name, contentType] of Object.entries(CONTENT_TYPES)) {
    let asset: { text: string; gzipped: Uint8Array<ArrayBuffer> } | null = null;
    app.get(`/${name}`, (request) => {
      asset ??= readAsset(name);
      const headers = { "content-type": contentType, vary: "accept-encoding" };
      return request.req.header("accept-encoding")?.includes("gzip") === true
        ? request.body(asset.gzipped, 200, { ...headers, "content-encoding": "gzip" })
        : request.body(asset.text, 200, headers);
    });
  }
  app.get("/favicon.ico", (request) => request.body(null, 204)); // browsers request it and would log a 404
}

function readAsset(name: string) {
  const bundled = readFileSync(resolvePackageFile(`dist/browser-${name}`), "utf8");
  const text = name === "style.css" ? readBaseCss() + bundled : bundled;
  return { text, gzipped: new Uint8Array(gzipSync(text)) };
}
