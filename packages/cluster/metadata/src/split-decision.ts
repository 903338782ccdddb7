import type { MetadataRecord } from './records/records.ts'
import type { Decision } from './requests.ts'

/**
 * A decision that is made in parts. The generator yields each part's records, and returns the last part together with
 * the response. Each part is replayed before the next is computed, and no other decision runs in between.
 *
 * The controller may fail after any part, so every prefix must be a legal state:
 *
 * - A change that takes something away (a broker leaves, `min.insync.replicas` falls) is written after its effects on
 *   partitions. Until then the request has not taken effect, and its sender retries it.
 * - A change that allows something (a broker returns, unclean elections are enabled) is written before its effects. The
 *   next controller runs the missing elections with `settlePartitions`.
 */
export type SplitDecision<R> = Generator<readonly MetadataRecord[], Decision<R>, void>

/** A stage of a split decision. It yields completed parts, and returns the records of the part that is still open. */
export type PartSteps = Generator<readonly MetadataRecord[], MetadataRecord[], void>

/** Counts the work of decisions, and ends a part when it is full. */
export class DecisionSplitter {
  /** The total number of partitions that decisions have visited. */
  visited = 0
  /** The number of partitions per part of the current decision, or Infinity if the decision is atomic. */
  size = Infinity
  private partStart = 0

  get splits(): boolean {
    return this.size !== Infinity
  }

  get isFull(): boolean {
    return this.visited - this.partStart >= this.size
  }

  begin(size: number): void {
    this.size = size
    this.partStart = this.visited
  }

  /**
   * Calls `decide` for each item and adds any resulting record to the `open` part, yielding the part whenever it is
   * full.
   */
  *each<T>(items: Iterable<T>, decide: (item: T) => MetadataRecord | null, open: MetadataRecord[] = []): PartSteps {
    let records = open
    for (const item of items) {
      // It is safe to end the part after reading this item, because the records of other items never change it.
      if (this.isFull) records = yield* this.endPart(records)
      this.visited++
      const record = decide(item)
      if (record !== null) records.push(record)
    }
    return records
  }

  *endPart(records: readonly MetadataRecord[]): PartSteps {
    yield records
    this.partStart = this.visited
    return []
  }
}

/**
 * Runs a decision to completion. The decision must have been started as atomic, because no parts are replayed in
 * between.
 */
export function runAtomically<R>(parts: SplitDecision<R>): Decision<R> {
  const step = parts.next()
  if (step.done !== true) throw new Error('an atomic decision was divided')
  return step.value
}
