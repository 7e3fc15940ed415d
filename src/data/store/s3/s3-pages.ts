import { StoreAccessError } from "../backup-store.ts";

/**
 * The maximum number of pages in a listing, so that an endless listing cannot exhaust memory. A page has up to 1,000
 * entries, and an archive that is extended every second has about 600,000 files per week.
 */
const MAX_PAGES = 2_000;

/** The request parameters that say where a page starts. The first page has none. */
export type PageMarker = Record<string, string | undefined>;

/**
 * Yields the pages of a listing, and never requests one twice.
 *
 * @param action the listing and its location, for the error message
 * @throws {StoreAccessError} if a truncated page does not lead to a new one, or there are too many pages
 */
export async function* paginate<Page extends { IsTruncated?: boolean | undefined }>(
  action: string,
  readPage: (marker: PageMarker) => Promise<Page>,
  getNextMarker: (page: Page) => PageMarker,
): AsyncGenerator<Page> {
  const requested = new Set<string>();
  let marker: PageMarker = {};
  while (!requested.has(JSON.stringify(marker))) {
    if (requested.size === MAX_PAGES)
      throw new StoreAccessError(`${action}: the listing has more than ${MAX_PAGES} pages`, {
        next: "store the backups in a dedicated folder, and add a lifecycle rule that removes noncurrent versions",
      });
    requested.add(JSON.stringify(marker));
    const page = await readPage(marker);
    yield page;
    if (page.IsTruncated !== true) return;
    // An empty parameter requests the first page, like a missing one.
    marker = Object.fromEntries(Object.entries(getNextMarker(page)).filter(([, value]) => Boolean(value)));
  }
  throw new StoreAccessError(
    `${action}: the listing repeats a page, because page ${requested.size} is truncated and has no new marker`,
    { next: "check that the server, and any proxy in front of it, implements S3 pagination correctly" },
  );
}
