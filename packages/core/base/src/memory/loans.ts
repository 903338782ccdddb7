// Lets a sender use a cache's memory until the kernel has the bytes, instead of copying them.

/** Counts the borrowed views of a buffer. Its owner must not overwrite existing content while there are any. */
export interface Loans {
  count: number
}

/** A view keeps its whole buffer in memory, so it is lent only if it covers this fraction of the buffer. */
const MIN_SHARE = 1 / 16

const lendable = new WeakMap<ArrayBufferLike, Loans>()

/** Allows views of this buffer to be borrowed. */
export function allowLoans(buffer: ArrayBufferLike): Loans {
  const loans = { count: 0 }
  lendable.set(buffer, loans)
  return loans
}

/**
 * Keeps a view's content valid until the returned function is called. Returns null if the view must be copied instead.
 * If a loan never ends, the owner leaves the buffer to the garbage collector.
 */
export function borrow({ buffer, length }: Uint8Array): (() => void) | null {
  const loans = lendable.get(buffer)
  if (loans === undefined || length < buffer.byteLength * MIN_SHARE) return null
  loans.count++
  return () => void loans.count--
}
