/** The highest sequence number; the next one is 0. */
const LAST = 0x7fff_ffff

/** The last sequence number of a batch; -1 for a batch without sequence numbers. */
export function lastSequence(baseSequence: number, delta: number): number {
  return baseSequence < 0 ? -1 : (baseSequence + delta) & LAST
}

/** The first sequence number of a batch, from its last one. */
export function baseSequence(last: number, delta: number): number {
  return last < 0 ? -1 : (last - delta) & LAST
}

/** The next expected sequence number; 0 after -1. */
export function nextSequence(last: number): number {
  return (last + 1) & LAST
}
