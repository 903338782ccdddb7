// Checks that the random tests can detect bugs. It injects known bugs into the steps, one at a time, and expects the
// random tests to find each.
import { afterEach, expect, it, vi } from 'vitest'
import { plant, restore } from '../../../../cluster/storage/test/planting.ts'
import { Builder } from '../../src/api/builder.ts'
import type { SinkNode } from '../../src/graph/node.ts'
import type { Row } from '../../src/row.ts'
import { CommitWait } from '../../src/run/commit/commit-wait.ts'
import { Placements } from '../../src/run/partitions/placements.ts'
import { TaskLoop } from '../../src/run/tasks/task-loop.ts'
import { type Emission, EmittedRows } from '../../src/steps/emitted-rows.ts'
import { ProcessOperator } from '../../src/steps/process.ts'
import { Subscribers } from '../../src/steps/subscribers.ts'
import { StreamJoinOperator } from '../../src/steps/stream-join.ts'
import { type Store, TaskStore } from '../../src/task/store.ts'
import { TimerBuckets } from '../../src/task/timer-buckets.ts'
import { disorderFaults } from './disorder.ts'
import { foreignKeyFaults } from './repeats.ts'
import { stragglerFaults } from './stragglers.ts'
import { timerFaults } from './timers.ts'
import { clusterForUpgrades, runUpgrades } from './upgrades/upgrades.ts'

const MAX_SEEDS = 40

type RandomTest = (seed: number) => string[] | Promise<string[]>

async function upgradeFaults(seed: number): Promise<string[]> {
  await using cluster = await clusterForUpgrades()
  return (await runUpgrades(cluster, seed, { polls: 10 })).faults
}

const BUGS: readonly (readonly [name: string, test: RandomTest, plantBug: () => unknown])[] = [
  [
    'an old record that sets the expiry back',
    disorderFaults,
    () => {
      plant(
        ProcessOperator,
        'keyState',
        (right) =>
          function (store: Store<unknown, unknown>, plain: Store<unknown, unknown>) {
            const set: typeof store.set = (key, value, time) => {
              store.delete(key, time)
              store.set(key, value, time)
            }
            return right.call(this, { ...store, set } as never, plain as never)
          },
      )
    },
  ],
  [
    'a late record that is emitted as unmatched',
    disorderFaults,
    () =>
      plant(
        StreamJoinOperator,
        'visitMatches',
        (right) =>
          function (this: StreamJoinOperator, ...args) {
            Reflect.set(
              this['context'],
              'late',
              (row: Row) => args[1] === 'left' && this['emitPair'](row, 'left', null),
            )
            return right.apply(this as never, args)
          },
      ),
  ],
  [
    'links that a partial commit leaves broken',
    foreignKeyFaults,
    () => {
      plant(TaskStore, 'withPartialMark', () => (changes) => changes)
      // Also disable the repair of the join's linked lists of subscribers. Walking a broken list then stops early or
      // loops forever.
      plant(
        Subscribers,
        'relink',
        () =>
          function (this: Subscribers) {
            this['isBroken'] = false
            this['fanOuts'].shift()
            return []
          },
      )
    },
  ],
  [
    'a fan-out that does not pause',
    foreignKeyFaults,
    () =>
      plant(
        Subscribers,
        'walk',
        (right) =>
          function (this: Subscribers, fanOut) {
            Reflect.set(this['context'], 'mustPause', () => false)
            return right.call(this as never, fanOut)
          },
      ),
  ],
  [
    'a fan-out that a restart forgets',
    foreignKeyFaults,
    () => plant(Subscribers, 'saveBacklog', () => () => undefined),
  ],
  [
    'a start that reads all timers',
    timerFaults,
    () =>
      vi.spyOn(TimerBuckets.prototype as unknown as { isLow: boolean }, 'isLow', 'get').mockImplementation(function (
        this: TimerBuckets,
      ) {
        return this['horizon'] < Infinity
      }),
  ],
  [
    'slots that wait for a slow call',
    (seed) => stragglerFaults(seed, 50),
    () => plant(CommitWait, 'admitsRecords', () => () => false),
  ],
  [
    "a retraction that today's functions compute",
    upgradeFaults,
    () => {
      plant(EmittedRows, 'reconcile', () => () => undefined)
      plant(
        EmittedRows,
        'previous',
        () =>
          function (this: EmittedRows<Emission>, row: Row) {
            return this['recomputeOld'](row)
          },
      )
    },
  ],
  [
    'stored rows that keep their old schema',
    upgradeFaults,
    () =>
      plant(
        TaskLoop,
        'load',
        () =>
          function (this: TaskLoop) {
            return this['task'].jobs.loaded()
          },
      ),
  ],
  [
    'a join that moves object keys',
    upgradeFaults,
    () =>
      // Leave the partition to the sink, which no longer sorts the fields of its keys once they are joined with an input.
      plant(
        Placements,
        'needsRouting',
        (right) =>
          function (topic: string, placement) {
            return !topic.includes('totals') && right.call(this, topic as never, placement)
          },
      ),
  ],
  [
    'a new key format that goes unnoticed',
    // The worker stops at the first stored key that it cannot read.
    (seed) =>
      upgradeFaults(seed).catch((error: unknown) => {
        if (!String(error).includes('stored in another format')) throw error
        return [String(error)]
      }),
    () =>
      // Hide this topic's key format, so that the upgrade check does not notice keys that change partition.
      plant(
        Builder,
        'add',
        (right) =>
          function (node: SinkNode) {
            return right.call(this, (node.name.includes('groups') ? { ...node, keyFormat: undefined } : node) as never)
          },
      ),
  ],
]

afterEach(() => {
  restore()
  vi.restoreAllMocks()
})

it.each(BUGS)('the random tests find %s', { timeout: 1_200_000 }, async (_, test, plantBug) => {
  plantBug()
  let seed = 1
  while (seed <= MAX_SEEDS && (await test(seed)).length === 0) seed++
  expect(seed).toBeLessThanOrEqual(MAX_SEEDS)
})
