import { setImmediate } from 'node:timers/promises'
import { encodeBatch } from '@millrace/records'
import { Eraser, erasureHash } from '../../src/index.ts'
import type { SimWorld } from '../sim-world.ts'

const SECRET = 'AAAAAAAAAAAAAAAAAAAAAQ'

/** Erases the key `ada` from partition 0, below this offset of epoch 0. */
export function eraserBelow(endOffset: number): Eraser {
  const hashes = [{ prefixLength: -1, values: [erasureHash(SECRET, Buffer.from('ada'))] }]
  const ends = [{ epoch: 0, endOffset }]
  const rule = { secret: SECRET, hashes, keyHeader: null, headers: [], keySuffixBytes: 0, keepsTombstones: false }
  return new Eraser([{ ...rule, before: [endOffset], ends }])
}

export function keyedBatch(key: string, baseOffset: number, timestamp = 1): Uint8Array {
  const record = { key: Buffer.from(key), value: Buffer.alloc(10), timestamp, headers: [] }
  return encodeBatch([record], { baseOffset, leaderEpoch: 0 })
}

/** Runs the world until the promise is settled. */
export async function settled<T>(world: SimWorld, promise: Promise<T>): Promise<T> {
  const ended = Promise.allSettled([promise]).then(() => true)
  while (!(await Promise.race([ended, setImmediate(false)]))) world.run(10_000)
  return promise
}
