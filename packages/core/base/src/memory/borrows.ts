// Lets a sender use a cache's memory until the kernel has the bytes, instead of copying them.

/** Counts the borrowed views of a buffer. Its owner must not overwrite existing content while there are any. */
export interface BorrowCount {
  count: number
}

/** A view keeps its whole buffer in memory, so it is lent only if it covers this fraction of the buffer. */
const MIN_SHARE = 1 / 16

const lendable = new WeakMap<ArrayBufferLike, BorrowCount>()

/** Allows views of this buffer to be borrowed. */
export function trackBorrows(buffer: ArrayBufferLike): BorrowCount {
  const borrows = { count: 0 }
  lendable.set(buffer, borrows)
  return borrows
}

/**
 * Keeps a view's content valid until the returned function is called. Returns null if the view must be copied instead.
 * If the view is never released, the owner leaves the buffer to the garbage collector.
 */
export function borrow({ buffer, length }: Uint8Array): (() => void) | null {
  const borrows = lendable.get(buffer)
  if (borrows === undefined || length < buffer.byteLength * MIN_SHARE) return null
  borrows.count++
  return () => void borrows.count--
}
