import { zstdCompressSync } from 'node:zlib'
import { assert, Draw, overrideLimits, type Steps } from '@millrace/base'
import { createImage, encodeBatch, type MetadataRecord } from '@millrace/metadata'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { VirtualTime } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import type { MetadataDelta } from '../../src/controller-link/metadata-delta.ts'
import { MetadataLoader, type MetadataListener } from '../../src/controller-link/metadata-loader.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = 60 * Number(process.env['MILLRACE_DEPTH'] ?? 1)
const ENTRIES = 40

const setting = (name: string, value: string): MetadataRecord => ({
  name: 'config',
  value: { resourceKind: 2, resourceName: name, name: 'retention.ms', value },
})

/** Compresses every fourth payload, so that both encodings are tested. */
const toWire = (bytes: Uint8Array, number: number): { payload: Uint8Array; compressed: boolean } =>
  number % 4 === 0 ? { payload: zstdCompressSync(bytes), compressed: true } : { payload: bytes, compressed: false }

/**
 * Builds a metadata log entry. Each entry adds one topic setting, so the metadata at index N has exactly N settings.
 */
const entryAt = (index: number): { index: number; term: number; payload: Uint8Array; compressed: boolean } => ({
  index,
  term: 1,
  ...toWire(encodeBatch([setting(String(index), '1')]), index),
})

/** A listener that takes several steps for each change, and asserts the loader's guarantees. */
class Follower implements MetadataListener {
  readonly time = new VirtualTime()
  readonly image = createImage()
  readonly feed = new MetadataLoader(this.image, { timers: this.time, clock: this.time, log: new MemoryLogger() }, this)
  /** The settings that this listener has processed. */
  readonly known = new Set<string>()
  unreadables = 0
  steps = (): number => 0;

  *react(changes: MetadataDelta | null): Steps {
    const { index } = this.image
    assert(index >= this.feed.index, 'the image went back')
    for (let step = this.steps(); step > 0; step--) yield
    assert(this.image.index === index, 'the image changed during a reaction')
    for (const name of changes?.all === true ? this.image.configured('topic').keys() : (changes?.topicConfigs ?? []))
      this.known.add(name)
  }

  followed(): void {
    assert(this.known.size === this.feed.index, 'a change was not passed on')
  }

  /**
   * Asserts that the loader applies all earlier metadata entries before it reports lost brokers. To make that
   * checkable, the test sends the index of the preceding entry in place of a broker ID.
   */
  lostBrokers([index = 0]: readonly number[]): void {
    assert(this.feed.index >= index, 'a notice overtook an entry')
  }

  unreadable(): void {
    this.unreadables++
  }

  entries(from: number, to: number): void {
    const entries = Array.from({ length: to - from + 1 }, (_, at) => entryAt(from + at))
    this.feed.enqueue({ kind: 'records', entries, committedIndex: to, lost: null })
  }

  /** The chunks of the snapshot at `index`, as functions that deliver them. */
  snapshot(index: number, chunkBytes = 1000): (() => void)[] {
    const bytes = encodeBatch(Array.from({ length: index }, (_, at) => setting(String(at + 1), '1')))
    return Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) => () => {
      const end = (at + 1) * chunkBytes
      const { payload: data, compressed } = toWire(bytes.subarray(at * chunkBytes, end), at)
      this.feed.enqueue({ kind: 'snapshot', index, term: 1, data, compressed, last: end >= bytes.length })
    })
  }
}

test('every change reaches the follower, whatever happens between two turns', () => {
  for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
    const draw = new Draw(new SeededRandom(String(seed)))
    using _ = overrideLimits({
      metadataTurnChanges: draw.between(1, 5),
      replicasPerTurn: draw.between(1, 3),
      snapshotTurnRecords: draw.between(1, 5),
      metadataBacklogBytes: draw.pick([1, 1000, 1 << 20]),
    })
    const follower = new Follower()
    const { feed, time } = follower
    follower.steps = () => draw.pick([0, 0, 1, 4])
    let sent = 0
    let chunks: (() => void)[] = []
    while (sent < ENTRIES || chunks.length > 0) {
      const to = Math.min(ENTRIES, sent + draw.between(1, 8))
      if (draw.chance(40)) time.step()
      else if (draw.chance(4)) {
        feed.restart()
        chunks = []
        sent = Math.max(0, feed.position.appliedIndex)
      } else if (chunks.length > 0) chunks.shift()?.()
      else if (draw.chance(15)) chunks = follower.snapshot((sent = to), draw.between(50, 400))
      else if (draw.chance(20))
        feed.enqueue({ kind: 'records', entries: [], committedIndex: sent, lost: { brokers: [sent] } })
      else follower.entries(sent + 1, (sent = to))
    }
    while (time.step());
    expect([seed, feed.index, follower.known.size, follower.unreadables]).toEqual([seed, ENTRIES, ENTRIES, 0])
  }
})

test('one turn applies only so many entries', () => {
  using _ = overrideLimits({ metadataTurnChanges: 3 })
  const follower = new Follower()
  follower.entries(1, 4)
  follower.entries(5, 8)
  const indexes = [follower.feed.index]
  while (follower.time.step()) indexes.push(follower.feed.index)
  expect(indexes).toEqual([3, 6, 8])
})

test.each([
  { steps: 10, isFollowed: false, tookUs: 40_000 },
  { steps: 10, isFollowed: true, tookUs: 0 },
  { steps: 5_000, isFollowed: false, tookUs: 2_000_000 },
])('a routine change pauses for a bounded time, and only while no other waits: %o', ({ steps, isFollowed, tookUs }) => {
  using _ = overrideLimits({ replicasPerTurn: 1 })
  const follower = new Follower()
  const beganUs = follower.time.monotonicUs()
  follower.steps = () => (follower.image.index === 1 ? steps : 0)
  follower.entries(1, 1)
  if (isFollowed) follower.entries(2, 2)
  while (follower.feed.index === 0) follower.time.step()
  expect(follower.time.monotonicUs() - beganUs).toBe(tookUs)
})

test('frames that arrive faster than the turns do not pile up', () => {
  using _ = overrideLimits({ metadataTurnChanges: 1, replicasPerTurn: 1, metadataBacklogBytes: 1000 })
  const follower = new Follower()
  follower.steps = () => 3
  for (let index = 1; index <= 100; index++) follower.entries(index, index)
  expect(follower.feed.index).toBeGreaterThan(94)
})

test.each([false, true])(
  'after an unreadable entry (compressed: %s) the image needs a snapshot, and does not go back to an older one',
  (compressed) => {
    const follower = new Follower()
    const { feed } = follower
    const entries = [
      entryAt(1),
      entryAt(2),
      { ...entryAt(3), payload: Uint8Array.of(255, 255, 255, 255, 255), compressed },
      entryAt(4),
    ]
    feed.enqueue({ kind: 'records', entries, committedIndex: 4, lost: null })
    expect([feed.index, follower.unreadables, feed.position.appliedIndex]).toEqual([2, 1, -1])
    follower.snapshot(1)[0]?.()
    expect([feed.index, follower.unreadables]).toEqual([2, 2])
    follower.snapshot(4)[0]?.()
    expect([feed.index, feed.position.appliedIndex]).toEqual([4, 4])
  },
)

test('nothing happens after the end', () => {
  using _ = overrideLimits({ replicasPerTurn: 1 })
  const follower = new Follower()
  follower.steps = () => 2
  follower.entries(1, 1)
  follower.feed.end()
  follower.entries(2, 2)
  follower.time.pass(1)
  expect([follower.image.index, follower.known.size]).toEqual([1, 0])
})
