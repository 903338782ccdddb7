import { PROCESS_CLOCK } from '@millrace/client/internal'
import type { GroupListing, TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
import { BrokerTracker } from '../../src/watch/broker-tracker.ts'
import { GroupTracker } from '../../src/watch/group-tracker.ts'
import { Gaps, type RefreshContext, timeSlicer } from '../../src/watch/refresh-context.ts'
import { TopicTracker } from '../../src/watch/topic-tracker.ts'
import { TrafficReader } from '../../src/watch/traffic-reader.ts'

/** Each fake node's counters since it started. */
const counted = new Map([
  [1, { bytes: 0, timeouts: 0 }],
  [2, { bytes: 5_000_000, timeouts: 70 }],
])

function metricsOf(node: number): string {
  const { bytes = 0, timeouts = 0 } = counted.get(node) ?? {}
  const counter = (name: string, labels: string, value: number): string =>
    `# HELP ${name} X.\n# TYPE ${name} counter\n${name}${labels} ${value}\n`
  return [
    counter('millrace_broker_produced_bytes_total', '', bytes),
    counter('millrace_traffic_topic_bytes_in_total', '{topic="t"}', bytes),
    counter(
      'millrace_consumergroup_rebalances_total',
      '{cluster_name="c",group="g",reason="session-timeout"}',
      timeouts,
    ),
  ].join('')
}

it("does not mistake a returning node's earlier counts for a burst", async () => {
  let nowMs = 0
  const world = {
    ...PROCESS_CLOCK,
    now: () => nowMs,
    wallMs: () => nowMs,
    after: (_: number, run: () => void) => PROCESS_CLOCK.after(0, run),
  }
  const context = { world, slices: timeSlicer(world), gaps: new Gaps() } as unknown as RefreshContext
  const topic = new TopicTracker({
    name: 't',
    topicId: 'id',
    internal: false,
    partitions: [],
  } as unknown as TopicMetadata)
  const group = new GroupTracker({ groupId: 'g', state: 'Stable' } as GroupListing)
  const brokers = new Map([1, 2].map((id) => [id, new BrokerTracker()]))
  const traffic = new TrafficReader({ get: async (node) => metricsOf(node) })
  const poll = async (running: readonly number[]): Promise<(number | null | undefined)[]> => {
    nowMs += 10_000
    counted.set(1, { bytes: nowMs, timeouts: 0 })
    await traffic.refresh(context, {
      running,
      brokers,
      topics: new Map([['t', topic]]),
      groups: new Map([['g', group]]),
    })
    return [topic.writtenPerSecond, group.timeouts?.session, brokers.get(2)?.writtenPerSecond]
  }
  await poll([1])
  expect(await poll([1])).toEqual([1_000, 0, null])
  expect(await poll([1, 2])).toEqual([1_000, 0, null])
  counted.set(2, { bytes: 5_020_000, timeouts: 73 })
  expect(await poll([1, 2])).toEqual([3_000, 3, 2_000])
  // Member timeouts are counted over a sliding window of about an hour.
  nowMs += 300_000
  await poll([1, 2])
  nowMs += 2_700_000
  counted.set(2, { bytes: 5_020_000, timeouts: 75 })
  expect((await poll([1, 2]))[1]).toBe(5)
  nowMs += 590_000
  expect((await poll([1, 2]))[1]).toBe(2)
  nowMs += 3_600_000
  expect((await poll([1, 2]))[1]).toBe(0)
})

it('reports once what no node provides, as with Apache Kafka', async () => {
  const gaps = new Gaps()
  const get = (): Promise<string> => Promise.reject(new Error('no endpoint'))
  const traffic = new TrafficReader({ get, haveAny: async () => false })
  const brokers = new Map([1, 2].map((id) => [id, new BrokerTracker()]))
  await traffic.refresh({ gaps } as unknown as RefreshContext, {
    running: [1, 2],
    brokers,
    topics: new Map(),
    groups: new Map(),
  })
  const missing = gaps.list([1, 2]).map(({ what }) => what)
  expect(missing).toEqual(['Bytes that consumers read', 'Members that time out', 'Exact bytes that producers write'])
})
