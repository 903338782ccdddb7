/**
 * Whether a pause that ends at `endMs` is over. No pause is longer than `maxMs`, so a longer remaining time means that
 * the clock was set back. The pause then counts as over, because it could otherwise last for hours or years.
 */
export function hasElapsed(endMs: number, maxMs: number): boolean {
  const leftMs = endMs - Date.now()
  return leftMs <= 0 || leftMs > maxMs
}
