import { expect, it } from "vitest";
import { explainSshFailure } from "./ssh-session.ts";

it.each([
  [255, "ssh: connect to host a port 22: No route to host", "unreachable over SSH (ssh: connect"],
  [
    255,
    "@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\nHost key verification failed.",
    "host key has changed",
  ],
  [255, "Host key verification failed.", "host key is unknown"],
  [255, "admin@a: Permission denied (publickey).", "authentication failed"],
  [1, "sudo: a password is required", "cannot run sudo without a password"],
  [127, "sh: 1: exec: sudo: not found", "cannot run sudo without a password"],
])("explains exit code %d with %j", (code, stderr, expected) => {
  expect(explainSshFailure(code, stderr, "ssh a")?.reason).toContain(expected);
});

it("does not blame sudo for a failed command after a warning about the host name", () => {
  expect(explainSshFailure(1, "sudo: unable to resolve host a\ntar: write error", "ssh a")).toBeNull();
});
