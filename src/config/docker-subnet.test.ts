import { expect, it } from "vitest";
import {
  getNodeSubnetAddress,
  getDynamicIpRange,
  isValidClusterSubnet,
  isInSubnet,
  hasCidrOverlap,
} from "./docker-subnet.ts";

it.each([
  ["172.28.0.0/24", true],
  ["172.28.16.0/20", true],
  ["172.28.0.0/16", true],
  ["172.28.8.0/20", false],
  ["172.28.0.1/24", false],
  ["172.28.0.0/25", false],
  ["172.0.0.0/8", false],
  ["192.168.7.0/24", true],
  ["100.100.0.0/16", true],
  ["172.32.0.0/16", false],
  ["8.8.0.0/16", false],
  ["127.0.0.0/16", false],
  ["172.28.0.0/24/3", false],
  ["172.28.0.0/ 24", false],
  ["172.28.0/24", false],
  ["172.28.0.0", false],
])("decides whether %s is a valid cluster subnet: %s", (text, expected) =>
  expect(isValidClusterSubnet(text)).toBe(expected),
);

it.each([
  ["172.28.0.0/24", "172.28.0.224/27"],
  ["172.28.2.0/23", "172.28.3.0/24"],
  ["172.28.16.0/20", "172.28.24.0/21"],
  ["172.28.0.0/16", "172.28.128.0/17"],
])("gives subnet %s the dynamic range %s, which contains no node", (subnet, expected) => {
  const range = getDynamicIpRange(subnet);
  expect(range).toBe(expected);
  expect(hasCidrOverlap(range, subnet)).toBe(true);
  for (const address of [
    getNodeSubnetAddress(subnet, "redis", 0),
    getNodeSubnetAddress(subnet, "sentinel", 99),
  ]) {
    expect(isInSubnet(subnet, address)).toBe(true);
    expect(isInSubnet(range, address)).toBe(false);
  }
});

it.each([
  ["172.28.0.0/24", "172.28.0.0/16", true],
  ["172.28.0.0/24", "172.28.0.128/25", true],
  ["172.28.0.0/24", "172.28.1.0/24", false],
  ["172.28.0.0/24", "0.0.0.0/0", true],
  ["172.28.0.0/24", "172.28.0.7/32", true],
  ["172.28.0.0/24", "fd00::/64", false],
  ["172.28.0.0/24", "nonsense", false],
])("decides whether %s and %s overlap: %s", (one, other, expected) => {
  expect(hasCidrOverlap(one, other)).toBe(expected);
  expect(hasCidrOverlap(other, one)).toBe(expected);
});
