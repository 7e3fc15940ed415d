import { afterEach, expect, it, vi } from "vitest";
import { formatDateAndMinute, formatDateAndSecond } from "../base/time-format.ts";
import { formatUtcTime } from "../base/units.ts";
import { parseScheduleTime } from "../features/failover/switchover/schedule-time.ts";
import { formatPreciseTimestamp } from "../terminal/text-format.ts";
import { parseTimeArgument } from "../terminal/time-options.ts";

afterEach(() => vi.unstubAllEnvs());

// The second 02:30 of the night in which Berlin leaves daylight saving time.
const TIME = Date.UTC(2026, 9, 25, 1, 30);

it.each(Object.entries({ formatDateAndMinute, formatDateAndSecond, formatPreciseTimestamp, formatUtcTime }))(
  "%s prints a time that means the same in another time zone",
  (_, format) => {
    for (const zone of ["Europe/Berlin", "America/St_Johns", "UTC"]) {
      vi.stubEnv("TZ", zone);
      const printed = format(TIME);
      vi.stubEnv("TZ", "Asia/Tokyo");
      expect(parseTimeArgument(printed, 0), printed).toBe(TIME);
      expect(parseScheduleTime(printed, TIME - 1000).time).toBe(TIME);
    }
  },
);
