import type { BrokerError } from "./errors.js";

interface Tally {
  first: BrokerError;
  count: number;
}

/** The promise of a message ID. It records whether the application has asked for the result. */
export class Receipt extends Promise<number> {
  static override readonly [Symbol.species] = Promise;
  isRead = false;
  tally: Tally | undefined;

  override then<A = number, B = never>(
    onId?: ((id: number) => A | PromiseLike<A>) | null,
    onFailure?: ((failure: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (this.tally !== undefined && !this.isRead) {
      this.tally.count--;
    }
    this.isRead = true;
    return super.then(onId, onFailure);
  }
}

/** Counts the publish failures that the application has not read, in constant memory. */
export class UnreadFailures {
  private tally: Tally | undefined;

  /** Tracks a result. Its rejection does not terminate Node.js, because the caller may await it later. */
  watch(receipt: Receipt): void {
    void Promise.prototype.then.call(receipt, undefined, (first: BrokerError) => {
      if (!receipt.isRead) {
        receipt.tally = this.tally = this.tally?.count ? this.tally : { first, count: 0 };
        receipt.tally.count++;
        if (first.mayHaveHappened) {
          receipt.tally.first = receipt.tally.first.inDoubt();
        }
      }
    });
  }

  /** Throws if there are unread failures since the previous report. */
  report(): void {
    const { tally } = this;
    this.tally = undefined;
    if (tally?.count) {
      throw tally.first.withPrefix(
        `${tally.count} of the publisher's messages failed; first error: `,
      );
    }
  }
}
