/** Text that compresses about as well as JSON events. */
export function payload(bytes: number): Buffer {
  let text = ''
  for (let at = 0; text.length < bytes; at++) text += `{"id":${(at * 2_654_435_761) % 1_000_003},"state":"shipped"}`
  return Buffer.from(text.slice(0, bytes))
}

/** A record to send. All clients get bytes, because some accept nothing else. */
export interface BenchRecord {
  readonly key: Buffer | null
  readonly value: Buffer
  /** The value of the record's only header, `HEADER`, or null if it has no headers. */
  readonly header: Buffer | null
}

export const HEADER = 'trace-id'
const EVENT_KINDS = 1_009

/** Records without keys whose values have this size, or events: a key, a header and 100 to 2,000 bytes of JSON. */
export type Shape = number | 'events'

/** Returns a function that returns the next record of this shape. */
export function recordSource(shape: Shape): () => BenchRecord {
  const records =
    shape === 'events'
      ? Array.from({ length: EVENT_KINDS }, (_, at) => event(at))
      : [{ key: null, value: payload(shape), header: null }]
  let at = 0
  return () => records[at++ % records.length] as BenchRecord
}

/** Most events are small, and a few keys are much busier than the rest. */
function event(at: number): BenchRecord {
  const skewed = (factor: number): number => (((at * factor) % EVENT_KINDS) / EVENT_KINDS) ** 4
  return {
    key: Buffer.from(`customer-${Math.floor(skewed(389) * 10_000)}`),
    value: payload(100 + Math.floor(skewed(631) * 1_900)),
    header: Buffer.from(crypto.randomUUID()),
  }
}
