import { afterEach, expect, test, vi } from 'vitest'
import {
  decodeFollowerFrame,
  decodeLeaderFrame,
  encodeFollowerFrame,
  encodeLeaderFrame,
  FollowerFrame,
  LeaderFrame,
  RpcDecodeError,
} from '../src/index.ts'

const ROUNDS = 200
let seed = 1
const below = (limit: number): number => (seed = (seed * 48_271) % 0x7f_ff_ff_ff) % limit
const some = <T>(max: number, make: () => T): T[] => Array.from({ length: below(max + 1) }, make)
/** Returns a random number near a power of two, so that all varint lengths are covered. */
const number = (): number => Math.min(2 ** below(54) - 1 + below(3), Number.MAX_SAFE_INTEGER)

function leaderFrame(): LeaderFrame {
  const offsets = (): LeaderFrame['progress'][number] => ({
    session: number(),
    highWatermark: number(),
    logStart: number(),
  })
  const append = some(3, () => ({
    ...offsets(),
    baseOffset: number(),
    batches: [Buffer.alloc(below(200), below(256))],
    more: below(2) === 0,
  }))
  return { refused: [], diverging: [], accepted: [], append, progress: some(2, offsets) }
}

function followerFrame(): FollowerFrame {
  return {
    unfollow: [],
    follow: [],
    ack: some(4, () => ({ session: number(), durableEnd: number(), logStart: number() })),
  }
}

function outcomeOf(decode: () => unknown): string {
  try {
    return JSON.stringify(decode(), (_key, value: unknown) => sortedKeys(value))
  } catch (error) {
    if (error instanceof RpcDecodeError) return error.message
    throw error
  }
}

function sortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}

/** Returns three damaged variants: truncated, with one byte changed, and with an unknown field appended. */
function damaged(bytes: Uint8Array): Buffer[] {
  const changed = Buffer.from(bytes)
  changed[below(Math.min(40, bytes.length + 1))] = below(256)
  return [
    Buffer.from(bytes.subarray(0, below(bytes.length + 1))),
    changed,
    Buffer.concat([bytes, Buffer.of(15 << 3, 1)]),
  ]
}

afterEach(() => void vi.restoreAllMocks())

test('appends, progress and acks are written as declared, and read without the declarations', () => {
  const declared = [vi.spyOn(LeaderFrame, 'decode'), vi.spyOn(FollowerFrame, 'decode')]
  for (let round = 0; round < ROUNDS; round++) {
    const [leader, follower] = [leaderFrame(), followerFrame()]
    const bytes = Buffer.concat(encodeLeaderFrame(leader))
    expect(outcomeOf(() => decodeLeaderFrame(bytes))).toBe(outcomeOf(() => leader))
    expect(Buffer.compare(encodeFollowerFrame(follower), FollowerFrame.encode(follower))).toBe(0)
    expect(decodeFollowerFrame(FollowerFrame.encode(follower))).toEqual(follower)
  }
  for (const decode of declared) expect(decode).not.toHaveBeenCalled()
})

test('the fast decoders give the same result or error as the declarations for any bytes', () => {
  for (let round = 0; round < ROUNDS; round++) {
    const leader = leaderFrame()
    const [own, declared] = [Buffer.concat(encodeLeaderFrame(leader)), Buffer.from(LeaderFrame.encode(leader))]
    for (const bytes of [own, declared, ...damaged(own)])
      expect(outcomeOf(() => decodeLeaderFrame(bytes))).toBe(outcomeOf(() => LeaderFrame.decode(bytes)))
    for (const bytes of damaged(encodeFollowerFrame(followerFrame())))
      expect(outcomeOf(() => decodeFollowerFrame(bytes))).toBe(outcomeOf(() => FollowerFrame.decode(bytes)))
  }
})

test('an offset that is not an exact integer is refused', () => {
  const bytes = Buffer.from('1a09108080808080808010', 'hex')
  expect(() => decodeFollowerFrame(bytes)).toThrow(/too large for an exact integer/)
})
