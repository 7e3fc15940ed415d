import { expect, it, onTestFinished, vi } from "vitest";
import { renderRemedy, renderInlineCode } from "./remedy-html.ts";
import { advise, setting, vedette } from "../base/remedy.ts";

it("renders each command and setting as its own element, with the user's program name", async () => {
  vi.stubEnv("VEDETTE_PROGRAM", "./vedette");
  onTestFinished(() => void vi.unstubAllEnvs());
  const remedy = advise`set ${setting("profile", "store")} in \`config\`, then run ${vedette`connect ${"<b>"} -- ACL LOG RESET`} to retry`;
  expect((await renderRemedy(remedy)).toString()).toBe(
    "set <code>profile: store</code> in <code>config</code>, then run <code>./vedette connect &#39;&lt;b&gt;&#39; -- ACL LOG RESET</code> to retry",
  );
});

it("renders the code spans of a message without backticks, and escapes the rest", async () => {
  expect((await renderInlineCode("<i> `bind` has changed")).toString()).toBe(
    "&lt;i&gt; <code>bind</code> has changed",
  );
});
