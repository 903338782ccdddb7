import type { ResponseBudget } from './response-budget.ts'

/** What a response may have beside its first item. Larger lists are answered in parts. */
const MAX_ANSWER_BYTES = 64 * 1024 * 1024

/** Counts the size of a response while its items are collected, because a short request can name much. */
export class AnswerSize {
  /** An item had no room, and neither have later ones. */
  isReached = false
  /** The answer has less room than usual, so it may be whole a little later. */
  readonly isReduced: boolean
  private readonly limit: number
  private bytes = 0

  /** Each answer gets less while clients do not read those that they have. */
  constructor(budget: ResponseBudget) {
    this.limit = budget.allowance(MAX_ANSWER_BYTES)
    this.isReduced = this.limit < MAX_ANSWER_BYTES
  }

  /** Counts an item if it may be in the response. The first one always may, so that clients get on. */
  hasRoomFor(item: unknown): boolean {
    if (this.isReached) return false
    const before = this.bytes
    this.bytes += encodedBytes(item)
    this.isReached = before > 0 && this.bytes > this.limit
    return !this.isReached
  }
}

/** About as many bytes as a value has in a response. */
function encodedBytes(value: unknown): number {
  if (typeof value === 'string') return value.length + 2
  if (typeof value !== 'object' || value === null) return 4
  if (value instanceof Uint8Array) return value.length + 4
  let bytes = 4
  if (Array.isArray(value)) {
    if (typeof value[0] === 'number') return bytes + 4 * value.length
    for (const one of value) bytes += encodedBytes(one)
  } else for (const key in value) bytes += encodedBytes((value as Record<string, unknown>)[key])
  return bytes
}
