/** Whether a pause of at most `maxMs` that ends at `endMs` is over. It also is if the clock was set back, which could extend it by hours or years. */
export function hasElapsed(endMs: number, maxMs: number): boolean {
  const leftMs = endMs - Date.now()
  return leftMs <= 0 || leftMs > maxMs
}
