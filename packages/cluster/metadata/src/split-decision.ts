import type { ClusterImage } from './image/image.ts'
import type { MetadataRecord } from './records/records.ts'
import type { Decision } from './requests.ts'

/**
 * A controller decision that is written in several parts. The generator yields each part's records, and returns the
 * last part together with the response. Each part is replayed before the next is computed, and no other decision runs
 * in between.
 *
 * The controller may fail after any part, so the state must be valid after each one. The record order ensures this:
 *
 * - If a broker leaves or `min.insync.replicas` is lowered, the partitions are updated first and the change itself is
 *   written last. After a failure, the request has not taken effect, so its sender retries it.
 * - If a broker returns or unclean elections are enabled, the change is written first and the elections follow. After a
 *   failure, the next controller runs the missing elections with `settlePartitions`.
 */
export type SplitDecision<R> = Generator<readonly MetadataRecord[], Decision<R>, void>

const MARKER = { name: 'metadata.version', level: 3 }

/**
 * The record after which the controller splits large decisions. Small clusters never need it. Clients do not see this
 * feature, and its number is not a metadata level.
 */
export const SPLIT_DECISIONS: MetadataRecord = { name: 'featureLevel', value: MARKER }

/** Whether decisions are split, so that a new controller may find an unfinished one. */
export function hasSplitDecisions({ features }: ClusterImage): boolean {
  return features.get(MARKER.name) === MARKER.level
}

/**
 * One stage of a split decision. The generator yields a part whenever the part reaches its size limit. It returns the
 * records of the last, unfinished part, which the next stage continues.
 */
export type PartSteps = Generator<readonly MetadataRecord[], MetadataRecord[], void>

/**
 * Divides a decision into parts. It counts the partitions visited, and ends the current part when the count reaches the
 * limit.
 */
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
      // `endPart` changes the cluster state, but `item` need not be read again: the records for one item never change
      // another item.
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
 * Runs a decision to completion in one step. Splitting must be disabled for the decision, because this function cannot
 * replay intermediate parts.
 */
export function runAtomically<R>(parts: SplitDecision<R>): Decision<R> {
  const step = parts.next()
  if (step.done !== true) throw new Error('an atomic decision was divided')
  return step.value
}
