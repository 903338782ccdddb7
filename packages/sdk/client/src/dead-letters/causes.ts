import type { DeadLetter, DeadLetterCause, DeadLetterCounts, DeadLetterList } from './types.ts'

const MAX_CAUSES = 1_000
/**
 * The length at which texts from headers are truncated. The limit is needed because an error message in a header can
 * quote a whole record.
 */
const MAX_TEXT = 500
const NONE: DeadLetterCounts = { total: 0, waiting: 0, sent: 0, noOrigin: 0, noPayload: 0 }
const COUNTER = { waiting: 'waiting', sent: 'sent', 'no-origin': 'noOrigin', 'no-payload': 'noPayload' } as const

type Mutable<T> = { -readonly [K in keyof T]: T[K] }

/** Counts dead letters by cause, in bounded memory. */
export class Causes {
  private readonly counts: Mutable<DeadLetterCounts> = { ...NONE }
  private readonly causes = new Map<string, Mutable<DeadLetterCause>>()
  private ungrouped = 0

  add(letter: DeadLetter): void {
    count(this.counts, letter)
    const cause = this.causes.get(letter.cause) ?? this.create(letter)
    if (cause === null) return void this.ungrouped++
    count(cause, letter)
    cause.firstTimestamp = Math.min(cause.firstTimestamp, letter.timestamp)
    if (letter.timestamp >= cause.lastTimestamp) Object.assign(cause, asNewest(letter))
  }

  summary(): DeadLetterCounts & Pick<DeadLetterList, 'causes' | 'ungrouped'> {
    const causes = [...this.causes.values()].toSorted((a, b) => b.total - a.total || (a.id < b.id ? -1 : 1))
    return { ...this.counts, causes, ungrouped: this.ungrouped }
  }

  private create(letter: DeadLetter): Mutable<DeadLetterCause> | null {
    if (this.causes.size === MAX_CAUSES) return null
    const { cause: id, writer, failedIn, origin, error, timestamp } = letter
    const names = { failedIn: truncate(failedIn), origin: truncate(origin), error: truncate(error) }
    const cause = { id, writer, ...names, ...NONE, firstTimestamp: timestamp, ...asNewest(letter) }
    this.causes.set(id, cause)
    return cause
  }
}

function count(counts: Mutable<DeadLetterCounts>, { state }: DeadLetter): void {
  counts.total++
  counts[COUNTER[state]]++
}

function asNewest(letter: DeadLetter): Pick<DeadLetterCause, 'message' | 'lastTimestamp' | 'newest'> {
  const { message, timestamp, partition, offset } = letter
  return { message: truncate(message), lastTimestamp: timestamp, newest: { partition, offset } }
}

function truncate(text: string | null): string | null {
  // Copy the truncated text through a Buffer, because a slice would keep the whole string in memory.
  return text === null || text.length <= MAX_TEXT ? text : Buffer.from(`${text.slice(0, MAX_TEXT)}…`).toString()
}
