import type { ResponseBudget } from './response-budget.ts'

/** The maximum size of a response, apart from its first item. Longer lists are returned in parts. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024

/**
 * Counts the size of a response while its items are collected, because a short request can produce a large response.
 */
export class ResponseSize {
  /** True once an item did not fit. All later items are then left out too. */
  isReached = false
  /** True if the limit is temporarily lowered, in which case the full response may fit a little later. */
  readonly isReduced: boolean
  private readonly limit: number
  private bytes = 0

  /** Takes the size limit from the budget. The limit is lower while unread responses are using up the budget. */
  constructor(budget: ResponseBudget) {
    this.limit = budget.allowance(MAX_RESPONSE_BYTES)
    this.isReduced = this.limit < MAX_RESPONSE_BYTES
  }

  /**
   * Counts an item and returns true if it fits into the response. The first item is always accepted, so that clients
   * make progress.
   */
  tryAdd(item: unknown): boolean {
    if (this.isReached) return false
    const before = this.bytes
    this.bytes += encodedBytes(item)
    this.isReached = before > 0 && this.bytes > this.limit
    return !this.isReached
  }
}

/** The approximate size of a value in a response, in bytes. */
function encodedBytes(value: unknown): number {
  if (typeof value === 'string') return value.length + 2
  if (typeof value !== 'object' || value === null) return 4
  if (value instanceof Uint8Array) return value.length + 4
  let bytes = 4
  if (Array.isArray(value)) {
    if (typeof value[0] === 'number') return bytes + 4 * value.length
    for (const item of value) bytes += encodedBytes(item)
  } else for (const key in value) bytes += encodedBytes((value as Record<string, unknown>)[key])
  return bytes
}
