import { overrideLimits } from '@millrace/base'
import { expect, inject, it } from 'vitest'
import { journalKey } from '../../src/journal/format.ts'
import { COMPLETING_ENTRIES, type JournaledLog, NO_PAYLOAD, type PendingEntry } from '../../src/journal/group.ts'
import { JournalQueue } from '../../src/journal/queue.ts'
import { TOPIC_ID } from '../log-fixture.ts'
import { TestRandom } from '../sim-world.ts'

const MAX_ENTRY_BYTES = 3000
const first = Number(process.env['MILLRACE_SEED'] ?? 1)

it.each(Array.from({ length: 10 * inject('depth') }, (_, at) => first + at))(
  "groups are bounded, keep each partition's order, and skip only logs that are syncing, seed %i",
  (seed) => {
    const random = new TestRandom(seed)
    const [maxEntries, maxBytes] = [1 + random.below(20), 1 + random.below(10_000)]
    using _ = overrideLimits({ largeAppendBytes: 2000, journalGroupEntries: maxEntries })
    const queue = new JournalQueue()
    const logs = [0, 1, 2, 3].map((partition) => ({ journalKey: journalKey(TOPIC_ID, partition) }) as JournaledLog)
    /** The model reuses two entry fields: `from` holds the sequence number, and `end` the partition. */
    const waiting: PendingEntry[] = []
    const syncing = new Map<JournaledLog | null, number>()
    const add = (end: number, fields: Partial<PendingEntry>): void => {
      const entry = { key: journalKey(TOPIC_ID, end), log: logs[end]!, from: queue.added + 1, end, generation: 0 }
      waiting.push({ ...entry, ...NO_PAYLOAD, op: 'append', done: null, ...fields })
      queue.add(waiting.at(-1)!)
    }
    const take = (): void => {
      const oldest = waiting.find(({ end }) => !syncing.has(logs[end]!))?.from ?? Infinity
      const group = queue.take((bytes) => Math.min(bytes, maxBytes))
      expect(group[0]?.from ?? Infinity).toBeLessThanOrEqual(oldest)
      expect(group.length).toBeLessThanOrEqual(maxEntries + COMPLETING_ENTRIES)
      expect(group.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThanOrEqual(maxBytes + MAX_ENTRY_BYTES)
      for (const [at, { from, end, bytes, log, isIncomplete }] of group.entries()) {
        const [next] = waiting.splice(
          waiting.findIndex((entry) => entry.end === end),
          1,
        )
        const isTorn = isIncomplete === true && group[at + 1]?.from !== from + 1
        expect([from, bytes > 0 && syncing.has(log), isTorn]).toEqual([next?.from, false, false])
      }
      expect(queue.taken).toBe((waiting[0]?.from ?? queue.added + 1) - 1)
    }
    for (let step = 0; step < 500; step++) {
      const [dice, partition] = [random.below(100), random.below(logs.length)]
      const log = logs[partition]!
      if (dice < 5) add(partition, { op: 'restart', isIncomplete: true })
      if (dice < 60) add(partition, { bytes: 1 + random.below(random.chance(50) ? 100 : MAX_ENTRY_BYTES) })
      else if (dice < 65) add(partition, { op: 'make', log: null })
      else if (dice < 85) take()
      else if (queue.isLarge(log)) {
        queue.hold(log)
        syncing.set(log, queue.added)
      } else if (syncing.has(log)) {
        queue.release(log)
        queue.dropBatches(log, syncing.get(log)!)
        syncing.delete(log)
      }
    }
  },
)
