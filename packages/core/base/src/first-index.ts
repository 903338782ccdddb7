/**
 * Binary search for the first index below `length` at which `isReached` is true. Returns `length` if there is none.
 * Once true, `isReached` must be true for all later indexes.
 */
export function firstIndex(length: number, isReached: (index: number) => boolean): number {
  let low = 0
  let high = length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isReached(middle)) high = middle
    else low = middle + 1
  }
  return low
}
