import type { MetadataRecord } from './records/records.ts'
import type { Decision } from './requests.ts'

/**
 * A decision that is made in parts. It yields the records of each part but the last, and returns those with the response. Each part is
 * replayed before the next one is computed, and no other decision comes in between.
 *
 * The controller may fail after any part, so every prefix must be a legal state:
 *
 * - A change that takes something away (a broker leaves, `min.insync.replicas` falls) is written after its effects on partitions. Until
 *   then the request has not happened, and whoever made it repeats it.
 * - A change that allows something (a broker returns, unclean elections are enabled) is written before its effects. The next controller
 *   makes the missing elections with `settlePartitions`.
 */
export type SplitDecision<R> = Generator<readonly MetadataRecord[], Decision<R>, void>

/** Some steps of a decision. They return the records of the part that is still open. */
export type PartSteps = Generator<readonly MetadataRecord[], MetadataRecord[], void>

/** Counts the work of decisions, and ends a part when it is full. */
export class DecisionSplitter {
  /** The partitions that all decisions have visited. */
  visited = 0
  /** The partitions in one part of the current decision; infinite if it is atomic. */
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

  /** Adds the record of each item, if it has one, to the `open` part. */
  *each<T>(items: Iterable<T>, decide: (item: T) => MetadataRecord | null, open: MetadataRecord[] = []): PartSteps {
    let records = open
    for (const item of items) {
      // No other item's record changes this item, so it is still current after the part.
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

/** All parts of a decision as one. Only for a decision that was begun as atomic, because no part is replayed. */
export function runAtomically<R>(parts: SplitDecision<R>): Decision<R> {
  const step = parts.next()
  if (step.done !== true) throw new Error('an atomic decision was divided')
  return step.value
}
