// Recreates the images in docs/images/ from a real, temporary cluster: a terminal recording of a failover and
// screenshots of the console. The cluster uses the default ports, so stop any other cluster first.
//
// Usage: node scripts/screenshots.mjs
// Requires chromium, vhs (https://github.com/charmbracelet/vhs), ttyd and ffmpeg on PATH. The last three are in
// conda-forge.
import { execFileSync } from "node:child_process";
import { readFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

const root = fileURLToPath(new URL("..", import.meta.url));
const cli = join(root, "dist/vedette.js");
const imagesDir = join(root, "docs/images");

const VIEWPORT = { width: 1280, height: 900 };
const MARGIN_PX = 14;
const CONFIG = `name: shop
naming: numbered
security: off
monitoring: off
backup: { schedule: "0 2 * * *" }
`;

/** Returns the path of a program on PATH. Throws if it is not installed. */
function findProgram(name) {
  try {
    return execFileSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).trim();
  } catch (cause) {
    throw new Error(`${name} was not found on PATH`, { cause });
  }
}

const chromiumPath = findProgram("chromium");
const vhsPath = findProgram("vhs");
const dir = mkdtempSync(join(tmpdir(), "vedette-screenshots-"));

function runVedette(...args) {
  execFileSync(process.execPath, [cli, "--yes", ...args], { cwd: dir, stdio: "inherit" });
}

function recordFailover() {
  const env = { ...process.env, VEDETTE_CLI: cli };
  delete env.NO_COLOR;
  if (process.getuid() === 0) env.VHS_NO_SANDBOX = "true"; // Chromium's sandbox does not run as root
  execFileSync(vhsPath, [join(root, "scripts/failover.tape")], { cwd: dir, env, stdio: "inherit" });
  // VHS writes 256 colors. Text needs far fewer, which makes the file much smaller.
  const filter = "fps=8,split[a][b];[a]palettegen=max_colors=64[p];[b][p]paletteuse=dither=none";
  const output = join(imagesDir, "failover.gif");
  execFileSync("ffmpeg", ["-v", "error", "-y", "-i", "failover.gif", "-vf", filter, output], { cwd: dir });
}

/** Saves the page from its top to the end of an element. */
async function captureDownTo(page, selector, file) {
  const { y, height } = await page.locator(selector).boundingBox();
  const clip = { x: 0, y: 0, width: VIEWPORT.width, height: Math.ceil(y + height) + MARGIN_PX };
  await page.screenshot({ path: join(imagesDir, file), clip, fullPage: true });
}

/** Runs a Lua statement on the master `count` times, with the number in `i`. */
function repeatOnMaster(count, statement) {
  runVedette("connect-master", "--", "EVAL", `for i = 1, ${count} do ${statement} end`, "0");
}

/** Fills the memory with sessions and carts, and then lets a queue grow until the supervisor forecasts the limit. */
async function captureMemory(page) {
  repeatOnMaster(60_000, "redis.call('SET', 'session:' .. redis.sha1hex(i), ('s'):rep(500), 'EX', 86400)");
  repeatOnMaster(30_000, "redis.call('HSET', 'cart:' .. i .. ':items', 'sku', ('c'):rep(300))");
  await page.goto("http://127.0.0.1:6500/memory");
  await page.fill("[name=name]", "operator");
  await page.fill(
    "[name=password]",
    readFileSync(join(dir, ".vedette/shop/console/password"), "utf8").trim(),
  );
  await page.click("button.primary");
  for (let seconds = 0; seconds < 240; seconds += 2) {
    repeatOnMaster(700, "redis.call('RPUSH', 'queue:mailers', ('j'):rep(1000))");
    await sleep(2_000);
  }
  await page.locator("#memory").getByText("will be full").waitFor();
  await captureDownTo(page, "#groups", "console-memory.png");
}

async function captureConsole() {
  const browser = await chromium.launch({ executablePath: chromiumPath });
  try {
    const page = await browser.newPage({ viewport: VIEWPORT });
    await page.goto("http://127.0.0.1:6500");
    await page.locator("#banner[data-state=healthy]").waitFor();
    // Capture nothing below the topology, because the history names the temporary backup directory.
    await captureDownTo(page, "#topology", "console.png");
    await page.goto("http://127.0.0.1:6500/events?kind=failover");
    await page.getByText("Timeline:").click();
    await captureDownTo(page, "#events", "console-failover.png");
    await page.goto("http://127.0.0.1:6500/nodes/redis-1");
    await captureDownTo(page, "#actions", "console-node.png");
    await captureMemory(page);
  } finally {
    await browser.close();
  }
}

// Show `vedette` commands instead of `./vedette`.
delete process.env.VEDETTE_PROGRAM;
writeFileSync(join(dir, "vedette.yaml"), CONFIG);
try {
  runVedette("up");
  execFileSync("redis-benchmark", ["-q", "-t", "set", "-n", "20000", "-r", "20000", "-d", "200"]);
  runVedette("backup");
  recordFailover();
  await captureConsole();
} finally {
  runVedette("clean");
  rmSync(dir, { recursive: true });
}
