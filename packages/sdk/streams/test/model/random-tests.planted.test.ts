// Plants bugs into the steps, one at a time. The random tests must find each of them, or they would prove nothing.
import { afterEach, expect, it, vi } from 'vitest'
import { plant, restore } from '../../../../cluster/storage/test/planting.ts'
import type { Row } from '../../src/row.ts'
import { CommitWait } from '../../src/run/commit-wait.ts'
import * as movedKeys from '../../src/run/moved-keys.ts'
import * as schemas from '../../src/run/table-schemas.ts'
import { AggregateOperator } from '../../src/steps/aggregate.ts'
import { type Emission, EmittedRows } from '../../src/steps/emitted-rows.ts'
import * as expiry from '../../src/steps/expiry.ts'
import { Subscribers } from '../../src/steps/subscribers.ts'
import { TableFilterOperator } from '../../src/steps/table-filter.ts'
import { StreamJoinOperator } from '../../src/steps/stream-join.ts'
import { TaskStore } from '../../src/task/store.ts'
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
  return (await runUpgrades(cluster, seed, { polls: 20 })).faults
}

const BUGS: readonly (readonly [name: string, test: RandomTest, plantBug: () => unknown])[] = [
  [
    "a retraction that today's functions compute",
    upgradeFaults,
    () =>
      plant(
        EmittedRows,
        'previous',
        () =>
          function (this: EmittedRows<Emission>, row: Row) {
            return this['recomputeOld'](row)
          },
      ),
  ],
  [
    'rows that are not computed again after a start',
    upgradeFaults,
    () => plant(EmittedRows, 'reconcile', () => () => undefined),
  ],
  [
    "a sum that subtracts what today's function returns",
    upgradeFaults,
    () =>
      plant(
        AggregateOperator,
        'without',
        (right) =>
          function (states, row) {
            return right.call(this, states, row)
          },
      ),
  ],
  [
    "a tombstone that today's filter omits",
    upgradeFaults,
    () => plant(TableFilterOperator, 'wasEmitted', () => () => undefined),
  ],
  ['a join that moves object keys', upgradeFaults, () => vi.spyOn(movedKeys, 'findMovedKeys').mockResolvedValue([])],
  [
    'stored rows that keep their old schema',
    upgradeFaults,
    () => vi.spyOn(schemas, 'rereadTables').mockImplementation(async function* () {}),
  ],
  [
    'an old record that sets the expiry back',
    disorderFaults,
    () => {
      const right = expiry.expiringStore
      vi.spyOn(expiry, 'expiringStore').mockImplementation((...args) => {
        const store = right(...args)
        const set: typeof store.set = (key, value, time) => {
          store.delete(key, time)
          store.set(key, value, time)
        }
        return { ...store, set }
      })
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
            Reflect.set(this, 'late', (row: Row) => args[1] === 'left' && this['emitPair'](row, 'left', null))
            return right.apply(this as never, args)
          },
      ),
  ],
  [
    'a partial commit that leaves no mark',
    foreignKeyFaults,
    () => plant(TaskStore, 'withPartialMark', () => (changes) => changes),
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
