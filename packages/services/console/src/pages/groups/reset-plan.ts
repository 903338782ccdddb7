import { estimateRecords, parseTimeInput } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import type { PlannedOffset } from '@millrace/operations'

/** The target of an offset reset: earliest, latest, an offset, or a timestamp in epoch milliseconds. */
export type Target =
  | { readonly kind: 'start' | 'end' }
  | { readonly kind: 'offset'; readonly offset: number }
  | { readonly kind: 'time'; readonly ms: number }

/**
 * Parses a reset target such as `start`, `end`, `48211906`, `2026-12-23 14:00`, `14:00` or `2 h ago`. Returns null if
 * it is invalid.
 */
export function parseTarget(text: string, nowMs: number): Target | null {
  const given = text.trim().toLowerCase()
  if (given === 'start' || given === 'end') return { kind: given }
  if (/^\d[\d,]{0,18}$/.test(given)) {
    const offset = Number(given.replaceAll(',', ''))
    return Number.isSafeInteger(offset) ? { kind: 'offset', offset } : null
  }
  const ms = parseTimeInput(text, nowMs)
  return ms >= 0 ? { kind: 'time', ms } : null
}

/** A partition of a group, with the requested offset. */
export interface ResetPartition extends Omit<PlannedOffset, 'wanted'> {
  /** The committed offset. */
  readonly from: number
  /** The offset of the first record at or after `from`. Default: `from`. */
  readonly firstUnread?: number
  /** The topic's `restoreCount`. Default: 0. */
  readonly restores?: number
}

export interface Move extends TopicPartition {
  readonly from: number
  readonly to: number
  /** How many records will be read again. */
  readonly again: number
  /** How many unread records would be skipped if this partition were reset. */
  readonly skipped: number
  readonly stays: boolean
}

/**
 * Plans the reset of each partition. With `keepsUnread`, a partition is not moved if that would skip unread records.
 */
export function planReset(topicPartitions: readonly ResetPartition[], keepsUnread: boolean): readonly Move[] {
  return topicPartitions.map(
    ({ topic, partition, from, firstUnread = from, restores = 0, start, end, offset: target }) => {
      // Do not count records below the log start offset as reread or skipped, because they have been deleted.
      const next = Math.min(end, Math.max(start, from))
      const skipped = estimateRecords([{ start: Math.max(next, firstUnread), end: target, restores }])
      const stays = target === from || (keepsUnread && skipped > 0)
      const to = stays ? from : target
      const again = stays ? 0 : estimateRecords([{ start: target, end: next, restores }])
      return { topic, partition, from, to, again, skipped, stays }
    },
  )
}

/**
 * Encodes the previewed plan for the confirmation form. The current offsets are included, so that an offset that
 * changes after the preview is not reset by mistake.
 */
export function encodePlan(plan: readonly Move[]): string {
  return plan
    .filter(({ stays }) => !stays)
    .map(({ topic, partition, from, to }) => `${topic}:${partition}:${from}:${to}`)
    .join()
}

/** Parses the output of `encodePlan`, or returns null if the text is invalid. */
export function decodePlan(text: string): readonly (TopicPartition & Pick<Move, 'from' | 'to'>)[] | null {
  const moves = text.split(',').map((entry) => {
    const [, topic = '', ...numbers] = /^([^:]+):(\d+):(\d+):(\d+)$/.exec(entry) ?? []
    const [partition = Number.NaN, from = Number.NaN, to = Number.NaN] = numbers.map(Number)
    return { topic, partition, from, to }
  })
  return moves.every(({ partition, from, to }) => Number.isSafeInteger(partition + from + to)) ? moves : null
}
