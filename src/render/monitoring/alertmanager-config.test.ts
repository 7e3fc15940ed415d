import { expect, it } from "vitest";
import { hashWithBcrypt } from "./alertmanager-config.ts";

it.each([
  ["secret", "$2b$04$KBCwKxOzLha2MUDgW0PjXe/hE/UCO9qF89dOydoHjSwxcHev5LRn."],
  ["U*U", "$2b$04$KBCwKxOzLha2MUDgW0PjXeX4/x0baaIbq7vdR/llSnwOBE9BM9nqu"],
  ["ä".repeat(60), "$2b$04$KBCwKxOzLha2MUDgW0PjXetXQT2c6ffuVtgwFBaF.qmnZtkBlJNVi"],
  ["", "$2b$04$KBCwKxOzLha2MUDgW0PjXeg/oaNzVlQFb3jg.67P.r1snBL8ZffHa"],
])("hashes %s to the same value as crypt(3) in libxcrypt", (password, hash) => {
  expect(hashWithBcrypt(password, Buffer.from("0123456789abcdef"))).toBe(hash);
});
