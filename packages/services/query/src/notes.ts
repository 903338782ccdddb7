import type { ConsumedRecord } from '@millrace/client'
import type { RecordPart } from './decoding/record-decoder.ts'
import type { OffsetRange } from './reading/ranges.ts'

/** Something that a result omits or approximates. */
export interface ResultNote {
  readonly kind:
    | Gap['kind']
    | 'without-leader'
    | 'deleted'
    | 'open-transaction'
    | 'record-limit'
    | 'row-limit'
    | 'unverified'
  /** Complete, human-readable sentences. */
  readonly message: string
  readonly topic?: string
  /** The number of affected records or partitions. */
  readonly count?: number
}

/** A reason why a record may be missing from a result, or appear in it incorrectly. */
export type Gap =
  | { readonly kind: 'not-utf8' | 'not-json'; readonly part: RecordPart }
  | { readonly kind: 'undecoded' | 'inexact'; readonly reason: string }

type RecordPosition = Pick<ConsumedRecord, 'topic' | 'partition' | 'offset'>

interface Counted {
  readonly gap: Gap
  readonly first: RecordPosition
  count: number
}

/** Counts a topic's `Gap`s by kind, and keeps the first of each kind as an example. */
export class Gaps {
  private readonly counted = new Map<string, Counted>()

  add(gap: Gap, { topic, partition, offset }: RecordPosition): void {
    const name = 'part' in gap ? `${gap.kind} ${gap.part}` : gap.kind
    const known = this.counted.get(name)
    if (known === undefined) this.counted.set(name, { gap, first: { topic, partition, offset }, count: 1 })
    else known.count++
  }

  /** The number of undecodable records, and the position and error of the first. */
  get undecoded(): { readonly undecoded: number; readonly firstError: string | null } {
    const found = this.counted.get('undecoded')
    return { undecoded: found?.count ?? 0, firstError: found === undefined ? null : firstText(found) }
  }

  get notes(): readonly ResultNote[] {
    return Array.from(this.counted.values(), (counted) => ({
      kind: counted.gap.kind,
      message: formatMessage(counted),
      topic: counted.first.topic,
      ...(counted.gap.kind !== 'inexact' && { count: counted.count }),
    }))
  }
}

function formatMessage(counted: Counted): string {
  const { gap, first, count } = counted
  const where = `The first one: ${firstText(counted)}`
  const [s, is, has] = count === 1 ? ['', 'is', 'has'] : ['s', 'are', 'have']
  if (!('part' in gap))
    return gap.kind === 'inexact' ? gap.reason : `${count} record${s} could not be decoded. ${where}`
  const what = gap.kind === 'not-json' ? `not JSON and ${has} no fields` : `not UTF-8 text and ${is} shown as hex`
  return `${count} ${gap.part}${s} of ${first.topic} ${is} ${what}. ${where}.`
}

function firstText({ gap, first }: Counted): string {
  return `partition ${first.partition} offset ${first.offset}${'reason' in gap ? `: ${gap.reason}` : ''}`
}

/** Returns a note about leaderless partitions, or no notes if `partitions` is empty. */
export function leaderNotes(topic: string, partitions: readonly number[]): readonly ResultNote[] {
  if (partitions.length === 0) return []
  const message =
    partitions.length === 1
      ? `Partition ${partitions.join()} has no leader, so its records cannot be read now.`
      : `Partitions ${partitions.join(', ')} have no leader, so their records cannot be read now.`
  return [{ kind: 'without-leader', message, topic, count: partitions.length }]
}

/** Returns one note that covers all of `ranges`, or no notes if there are no ranges. */
export function partitionNotes(
  kind: ResultNote['kind'],
  ranges: readonly Pick<OffsetRange, 'topic' | 'partition'>[],
  what: string,
): readonly ResultNote[] {
  const topic = ranges[0]?.topic
  const where = `partition${ranges.length === 1 ? '' : 's'} ${ranges.map(({ partition }) => partition).join(', ')}`
  return topic === undefined ? [] : [{ kind, message: `In ${where} of ${topic} ${what}`, topic, count: ranges.length }]
}

/**
 * Returns a note about the ranges that an open transaction has cut short. `written` holds the partitions' end offsets.
 * `stables` holds their last stable offsets, which must have been read after `written`.
 */
export function transactionNotes(
  ranges: readonly OffsetRange[],
  written: readonly (number | null)[],
  stables: readonly (number | null)[],
): readonly ResultNote[] {
  const held = ranges.filter(({ end }, at) => {
    const stable = stables[at] ?? Number.POSITIVE_INFINITY
    return stable <= end && stable < (written[at] ?? 0)
  })
  return partitionNotes('open-transaction', held, 'a transaction is open. No record from its first one on was read.')
}
