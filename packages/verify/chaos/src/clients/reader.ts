import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, type Operation, type Place, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { ReadRanges } from './read-ranges.ts'
import type { Recorder } from './recorder.ts'
import { CLOSE, type Role, untilStopped } from './role.ts'
import { placesOf, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'
import { decodeValue, type NamedValue } from './values.ts'

/** The mean time until a reader connects as a new client. */
const LIFE_MS = 60_000

/** Follows all partitions without transactions. */
export async function followWrites(role: Role): Promise<void> {
  const ranges = pollsOf(role.recorder, role.name)
  await follow(role, { ranges, places: placesOf(WRITES_TOPIC, QUICK_TOPIC), committedOnly: false })
}

/** Follows the transfers and their copies with `read_committed`. */
export async function followLedger(role: Role): Promise<void> {
  const { recorder, name: client } = role
  const ranges = new ReadRanges(recorder.nowUs, ({ topic, partition, from, next, values }) => {
    recorder.ledger.reads.push({ client, topic, partition, from: from ?? 0, next, values })
    recorder.succeeded()
  })
  await follow(role, { ranges, places: placesOf(TRANSFERS_TOPIC, COPIES_TOPIC), committedOnly: true })
}

export interface Following {
  readonly places: readonly Place[]
  readonly ranges: ReadRanges
  readonly committedOnly: boolean
}

/** Reads new records. Periodically restarts as a new client from its last position. */
async function follow(role: Role, following: Following): Promise<void> {
  const { draw, signal } = role
  await untilStopped(role, async () => {
    const client = role.connect()
    const ending = AbortSignal.any([signal, AbortSignal.timeout(draw.around(LIFE_MS))])
    const consumer = client.consumer({ ...startOf(role, following), signal: ending })
    try {
      for await (const batch of consumer.batches()) take(role, following.ranges, batch)
    } finally {
      await client.close(CLOSE)
    }
  })
  following.ranges.end()
}

/** The options of a consumer that resumes at the last position of the client, or starts at the first record. */
export function startOf({ names }: Role, { places, ranges, committedOnly }: Following) {
  const assign = places.map((place) => {
    const offset = ranges.position(place)
    const { topic, partition } = place
    return { topic: names.real(topic), partition, from: offset === null ? 'earliest' : { offset } } as const
  })
  return { assign, committedOnly }
}

/** Adds a batch to what the client has read. */
export function take({ names, recorder }: Role, ranges: ReadRanges, batch: readonly ConsumedRecord[]): void {
  const { topic, partition } = batch[0] as ConsumedRecord
  const values: NamedValue[] = batch.map(({ value, offset }) => recorder.values.found(decodeValue(value), offset))
  ranges.add({ topic: names.plain(topic), partition }, values)
}

/** Adds what a client reads to the history. */
export function pollsOf(recorder: Recorder, client: string, more: Partial<Operation> = {}): ReadRanges {
  return new ReadRanges(recorder.nowUs, ({ topic, partition, values, from, invokedUs, endedUs }) => {
    const position = from === null ? { moved: true } : { from }
    recorder.add({ client, kind: 'poll', topic, partition, values, invokedUs, endedUs, ...position, ...more })
  })
}
