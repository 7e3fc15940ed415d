import { explain } from "../errors.ts";

/** Work that may take longer than from one look to the next: it is never under way twice, and its failure ends nothing. */
export class Chore {
  isUnderWay = false;

  constructor(private readonly failed: (why: string) => void) {}

  async run(work: () => Promise<void>): Promise<void> {
    if (this.isUnderWay) return;
    this.isUnderWay = true;
    try {
      await work();
    } catch (error) {
      this.failed(explain(error));
    } finally {
      this.isUnderWay = false;
    }
  }
}

/** A failure of work that is tried again and again: told once for as long as it is the same. */
export class Trouble {
  private told: string | null = null;

  constructor(private readonly report: (why: string) => void) {}

  tell(why: string): void {
    if (why !== this.told) this.report(why);
    this.told = why;
  }

  over(): void {
    this.told = null;
  }
}
