import { spawn } from "node:child_process";
import { findOnPath } from "../runtimes/control-plane/processes/binaries.ts";

/**
 * Opens a URL in the default browser. Does nothing over SSH or without a display, so the caller must also
 * print the URL.
 */
export function openInBrowser(url: string): void {
  const { DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env;
  const isMac = process.platform === "darwin";
  if (SSH_CONNECTION || !(isMac || DISPLAY || WAYLAND_DISPLAY)) return;
  const opener = findOnPath(isMac ? "open" : "xdg-open", process.env);
  if (opener === null) return;
  const child = spawn(opener, [url], { stdio: "ignore", detached: true });
  child.on("error", () => {}); // the URL is also printed
  child.unref();
}
