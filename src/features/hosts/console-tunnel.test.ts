import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import { reserveTestPorts } from "../../../test/support/live-cluster.ts";
import { ConsoleTunnel } from "./console-tunnel.ts";

it("forwards only while it is open, and ends its connections when it closes", async () => {
  const [tunnel, port] = [new ConsoleTunnel(), await reserveTestPorts(1)];
  onTestFinished(() => tunnel.close());
  await tunnel.listen("127.0.0.1", port);
  await once(connect(port, "127.0.0.1").resume(), "close");

  const startEcho = vi.fn(() => spawn("cat"));
  tunnel.open(startEcho);
  const browser = connect(port, "127.0.0.1");
  browser.write("request");
  expect(String(await once(browser, "data"))).toBe("request");
  expect(startEcho).toHaveBeenCalledOnce();

  tunnel.close();
  await Promise.all([once(browser, "close"), once(startEcho.mock.results[0]!.value, "exit")]);
  await expect(once(connect(port, "127.0.0.1"), "connect")).rejects.toThrow("ECONNREFUSED");
});
