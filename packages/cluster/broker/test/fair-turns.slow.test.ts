import { ErrorCode, overrideLimits } from '@millrace/base'
import { setBaseOffset } from '@millrace/records'
import { expect, it } from 'vitest'
import { bigBatch } from './cluster.ts'
import { VirtualCluster } from './virtual-cluster.ts'

/** The limits are about a hundredth of their defaults, so that little data saturates the disk. */
const SCALED = {
  journalBacklogBytes: 320_000,
  journalGroupBytes: 40_000,
  largeAppendBytes: 1000,
  ioWindowBytes: 8192,
  replicationWindowBytes: 80_000,
  replicationFrameBytes: 10_000,
}
const SLOW = { bytesPerSecond: 1e6, iops: 3000, latencyUs: 600, cacheBytes: 1e9 }
const BACKLOG_BATCHES = 400

/** Keeps one batch in flight to a partition. */
function keepSending(cluster: VirtualCluster, topic: string, partition: number): void {
  const { produced } = cluster.named(cluster.controller.partition(topic, partition).leader, topic, partition)
  const batch = bigBatch(4000 + cluster.random.below(12_000))
  const send = (): void => produced.append(new Uint8Array(batch), -1, (error) => error === ErrorCode.NONE && send())
  send()
}

/** Offers one batch to a mirror on broker 1, as a migration does on each retry. */
function offerCopy(cluster: VirtualCluster, partition: number): void {
  const replica = cluster.named(1, 'mirror', partition)
  const settings = { ...replica.settings, mirror: { topic: 'mirror', topicId: replica.topicId } }
  replica['metadata'] = { ...replica['metadata'], settings }
  const batch = bigBatch(10_000)
  setBaseOffset(batch, 0, replica.log.endOffset)
  replica.copied.append([batch])
}

it.each([1, 2, 3])('no writer of a saturated disk starves (seed %i)', { timeout: 120_000 }, async (seed) => {
  using _limits = overrideLimits(SCALED)
  const cluster = new VirtualCluster(`fair ${seed}`, 7, new Map(), {})
  const draw = (min: number, max: number): number[] => [...Array(min + cluster.random.below(max - min + 1)).keys()]
  const topics = {
    followed: draw(60, 96).map((at) => [2 + (at % 6), 1]),
    led: draw(1, 30).map(() => [1]),
    mirror: draw(1, 8).map(() => [1]),
    behind: draw(1, 3).map(() => [2 + cluster.random.below(6), 1]),
  }
  for (const [topic, assignments] of Object.entries(topics)) await cluster.topic(topic, assignments)
  await cluster.stop(1)
  await cluster.pass(1000)
  for (const [partition, [leader]] of topics.behind.entries())
    for (let count = 0; count < BACKLOG_BATCHES; count++)
      cluster.named(leader!, 'behind', partition).produced.append(bigBatch(10_000), -1, () => undefined)
  await cluster.pass(2000)
  cluster.hardware(1).storage.setSpeed(SLOW)
  cluster.start(1)
  await cluster.until(() =>
    topics.followed.every((_, at) => cluster.controller.partition('followed', at).isr.length > 1),
  )
  await cluster.pass(200)
  for (const topic of ['followed', 'led'] as const)
    for (const at of topics[topic].keys()) keepSending(cluster, topic, at)

  const writers = Object.entries(topics).flatMap(([topic, all]) => all.map((_, at) => cluster.named(1, topic, at)))
  for (let round = 0; round < 2; round++) {
    const before = writers.map(({ log }) => log.durableEnd)
    for (let step = 0; step < 70; step++) {
      for (const partition of topics.mirror.keys()) offerCopy(cluster, partition)
      await cluster.pass(100)
    }
    const starved = writers.filter(({ log }, at) => log.durableEnd === before[at])
    expect(starved.map(({ topic, partition }) => `${topic}-${partition}`)).toEqual([])
  }
})
