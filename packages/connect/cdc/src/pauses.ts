/**
 * Whether a pause that ends at `endMs` is over. If more than `maxMs` remains, the clock was set back, and the pause
 * counts as over so that it does not last for hours or years.
 */
export function hasElapsed(endMs: number, maxMs: number): boolean {
  const leftMs = endMs - Date.now()
  return leftMs <= 0 || leftMs > maxMs
}
