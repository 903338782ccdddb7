import type { NewRecord } from '../topic/registry-log.ts'

/** More IDs than a context issues between a restore point and the loss of its cluster. */
const IDS_PER_RESTORE = 1_000_000

/** Other registries ignore `NOOP` records. A key of its own keeps compaction from replacing this one with others. */
const RESTORE_GAPS_KEY = { keytype: 'NOOP', restores: true, magic: 0 } as const

/**
 * A restore loses the schemas after its point, but clients have cached their IDs. So the next ID of each context skips a gap for each restore. The gap is
 * relative to the highest ID, which an import may have put anywhere, and a second restore of the same point skips two gaps.
 */
export class RestoreGaps {
  private restores = 0
  /** How many gaps each context has skipped. */
  private skipped = new Map<string, number>()

  readonly opened = (restores: number): void => {
    this.restores = restores
  }

  /** Applies the value of a record with `RESTORE_GAPS_KEY`. */
  apply(value: Readonly<Record<string, unknown>> | null): void {
    const counts = Object.entries(value ?? {})
    this.skipped = new Map(counts.filter((entry): entry is [string, number] => Number.isSafeInteger(entry[1])))
  }

  clear(): void {
    this.skipped.clear()
  }

  /** How many IDs the next new one skips, and the records that must be written together with it. */
  next(context: string): { readonly gap: number; readonly records: readonly NewRecord[] } {
    const pending = this.restores - (this.skipped.get(context) ?? 0)
    if (pending === 0) return { gap: 0, records: [] }
    const value = { ...Object.fromEntries(this.skipped), [context]: this.restores }
    // A topic that was copied from another cluster can have a higher count in its records.
    return { gap: Math.abs(pending) * IDS_PER_RESTORE, records: [{ key: RESTORE_GAPS_KEY, value }] }
  }
}
