import { hash } from 'node:crypto'
import type { NewRecord } from '../topic/registry-log.ts'

/** How many schema IDs to skip. This is more than a context could have assigned in the records that were lost. */
const GAP = 1_000_000

/**
 * The key of the record that stores the state of `IdGaps`. It is a `NOOP` record, so other registries ignore it. The
 * `restores` member keeps compaction from replacing it with other `NOOP` records.
 */
const GAPS_KEY = { keytype: 'NOOP', restores: true, magic: 0 } as const

/**
 * Skips a range of schema IDs in each context after the cluster is restored from a backup, or the schemas topic is
 * promoted. Records and clients may have the IDs of schemas that never reached the topic, so those IDs must not be
 * assigned again.
 *
 * The skipped range starts above the context's current highest ID, even if an import has raised that ID. Every restore
 * skips another range, including a second restore to the same point.
 */
export class IdGaps {
  private restores = 0
  private mirrorId: string | null = null
  /** How many restores each context has skipped. An entry `CONTEXT@TOPIC_ID` marks the gap of a promotion. */
  private skipped = new Map<string, number>()

  readonly opened = (restores: number, mirrorId: string | null = null): void => {
    this.restores = restores
    this.mirrorId = mirrorId
  }

  /** Applies the value of a record with `GAPS_KEY`. */
  apply(value: Readonly<Record<string, unknown>> | null): void {
    const counts = Object.entries(value ?? {})
    this.skipped = new Map(counts.filter((entry): entry is [string, number] => Number.isSafeInteger(entry[1])))
  }

  clear(): void {
    this.skipped.clear()
  }

  /** Returns how many IDs the next schema must skip, and the records to write with that schema. */
  next(context: string): { readonly gap: number; readonly records: readonly NewRecord[] } {
    const { mirrorId, restores, skipped } = this
    const promotion = `${context}@${mirrorId}`
    const isPromoted = mirrorId !== null && !skipped.has(promotion)
    // The difference is negative if the topic was copied from a cluster that had been restored more often.
    const gap = Math.abs(restores - (skipped.get(context) ?? 0)) * GAP + (isPromoted ? promotionGap(mirrorId) : 0)
    if (gap === 0) return { gap, records: [] }
    const value = { ...Object.fromEntries(skipped), [context]: restores, ...(isPromoted && { [promotion]: 1 }) }
    return { gap, records: [{ key: GAPS_KEY, value }] }
  }
}

/** The size depends on the topic, because the lost records may have begun with a gap of the source's own. */
function promotionGap(topicId: string): number {
  return GAP + (hash('sha256', topicId, 'buffer').readUInt32BE() % GAP)
}
