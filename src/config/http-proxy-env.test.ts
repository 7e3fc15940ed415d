import { expect, it } from "vitest";
import { getHttpProxyForUrl } from "./http-proxy-env.ts";

const HTTPS_PROXY = "http://proxy.example.com:3128";
const BUCKET = "https://backups.s3.example.com/redis";
const resolveProxy = (url: string, env: Record<string, string> = {}) =>
  getHttpProxyForUrl(url, { HTTPS_PROXY, ...env });

it("selects the proxy that is configured for the URL's scheme", () => {
  expect(resolveProxy(BUCKET)).toBe(HTTPS_PROXY);
  expect(resolveProxy("http://hooks.example.com")).toBeNull();
  expect(resolveProxy("http://hooks.example.com", { http_proxy: "other:8080" })).toBe("http://other:8080");
  expect(getHttpProxyForUrl(BUCKET, { ALL_PROXY: HTTPS_PROXY })).toBe(HTTPS_PROXY);
  expect(getHttpProxyForUrl(BUCKET, {})).toBeNull();
  expect(resolveProxy(BUCKET, { HTTPS_PROXY: "socks5://x:1" })).toBeNull();
  expect(resolveProxy("not a URL")).toBeNull();
});

it.each([
  ["s3.example.com", BUCKET],
  ["a.b, .example.com", BUCKET],
  ["*.example.com", BUCKET],
  ["EXAMPLE.com:443", BUCKET],
  ["*", BUCKET],
  ["10.0.0.0/8", "https://10.1.2.3:9000"],
  ["10.1.2.3", "https://10.1.2.3:9000"],
  ["fd00::/8", "https://[fd00::1]:9000"],
  ["", "https://localhost:9000"],
  ["", "https://127.0.0.1:9000"],
])("bypasses the proxy with NO_PROXY=%s for %s", (NO_PROXY, url) => {
  expect(resolveProxy(url, { NO_PROXY })).toBeNull();
});

it.each([
  ["example.com:9000", BUCKET],
  ["ple.com", BUCKET],
  ["10.0.0.0/8", "https://192.0.2.1"],
  ["10.0.0.0/99", "https://10.1.2.3"],
  ["10.1.2.3", BUCKET],
])("uses the proxy with NO_PROXY=%s for %s", (NO_PROXY, url) => {
  expect(resolveProxy(url, { NO_PROXY })).toBe(HTTPS_PROXY);
});
