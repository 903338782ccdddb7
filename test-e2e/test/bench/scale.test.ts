import { beforeAll, describe, expect, it } from 'vitest'
import { inChild } from '../../src/bench/scale/children.ts'
import type { Counts, SceneCounts } from '../../src/bench/scale/counts.ts'
import { THIS_CHECKOUT } from '../../src/bench/scale/product.ts'

/** The factor by which the large clusters exceed the small one. */
const GROWTH = 4
/** The tolerance for counts, which vary slightly with replica placement and timing. */
const TOLERANCE = 1.3

async function countsOf(partitions: number, brokers: number): Promise<SceneCounts> {
  const link = { megabits: 1000, latencyUs: 250 }
  const cluster = { partitions, brokers, topicPartitions: 20, controllers: 3, link, chargesCpu: false }
  for await (const counts of inChild({ kind: 'counts', checkout: THIS_CHECKOUT, ...cluster })) return counts
  throw new Error('the simulation has sent no counts')
}

describe('the work of the controller and of the metadata', () => {
  let small: SceneCounts
  let morePartitions: SceneCounts
  let moreOfBoth: SceneCounts

  beforeAll(async () => {
    ;[small, morePartitions, moreOfBoth] = await Promise.all([
      countsOf(600, 6),
      countsOf(600 * GROWTH, 6),
      countsOf(600 * GROWTH, 6 * GROWTH),
    ])
  })

  /**
   * Compares the large cluster's counts with the small cluster's, and describes each count that grew by more than its
   * allowed factor.
   */
  function excess(large: SceneCounts, fixture: keyof SceneCounts, factors: Partial<Counts>): string[] {
    if (small[fixture].steps === 0) throw new Error(`no steps were counted for ${fixture}`)
    return (Object.entries(factors) as [keyof Counts, number][])
      .filter(([count, factor]) => large[fixture][count] > small[fixture][count] * factor * TOLERANCE)
      .map(([count]) => `${count} grew from ${small[fixture][count]} to ${large[fixture][count]}`)
  }

  it.each(['newTopics', 'controllerKilled'] as const)('does not depend on the number of partitions: %s', (fixture) => {
    expect(excess(morePartitions, fixture, { records: 1, logBytes: 1, sentBytes: 1, steps: 1 })).toEqual([])
  })

  it.each(['brokerKilled', 'brokerReturns', 'brokerStopped', 'coldStart', 'thirdCutOff'] as const)(
    'grows no faster than the number of partitions: %s',
    (fixture) => {
      expect(small[fixture].records).toBeGreaterThan(0)
      expect(
        excess(morePartitions, fixture, { records: GROWTH, logBytes: GROWTH, sentBytes: GROWTH, steps: GROWTH }),
      ).toEqual([])
    },
  )

  it('grows no faster than the number of partitions when a controller starts again', () => {
    expect(excess(morePartitions, 'controllerReturns', { sentBytes: GROWTH, steps: GROWTH })).toEqual([])
  })

  it.each(['brokerKilled', 'brokerStopped'] as const)(
    'depends on the replicas of the broker, and not on the size of the cluster: %s',
    (fixture) => {
      expect(excess(moreOfBoth, fixture, { records: 1, logBytes: 1, sentBytes: (6 * GROWTH) / 5, steps: 1 })).toEqual(
        [],
      )
    },
  )

  it('does not grow with brokers times partitions when a third of the brokers is cut off', () => {
    expect(excess(moreOfBoth, 'thirdCutOff', { records: GROWTH, logBytes: GROWTH, steps: GROWTH })).toEqual([])
  })
})
