/**
 * Binary search over `length` sorted positions. Returns the first index for which `isReached` is true, or `length` if there is none. It must be true for all
 * indexes after that one, too.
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
