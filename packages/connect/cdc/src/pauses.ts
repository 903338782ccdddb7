/** Whether a pause of at most `longestMs` that ends at `endMs` is over. It is also when the clock was set back, which would prolong it by hours or years. */
export function isOver(endMs: number, longestMs: number): boolean {
  const leftMs = endMs - Date.now()
  return leftMs <= 0 || leftMs > longestMs
}
