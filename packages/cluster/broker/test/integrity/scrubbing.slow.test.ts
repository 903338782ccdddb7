import { ErrorCode, overrideLimits } from '@millrace/base'
import { encodeBatch } from '@millrace/records'
import { MAX_FRAME_BYTES } from '@millrace/runtime'
import { expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

const FIRST = '/data/t-0/00000000000000000000.log'

async function written(replicas: readonly number[], intervalMs: number, batches = 4): Promise<VirtualCluster> {
  // A broker could otherwise repair a segment from its own tail cache.
  using _ = overrideLimits({ tailCacheBytes: 512 })
  const properties = new Map([
    ['log.scrub.interval.ms', String(intervalMs)],
    ['log.segment.bytes', '1048576'],
  ])
  const cluster = new VirtualCluster('scrubbing', replicas.length, properties, {})
  await cluster.topic('t', [replicas])
  for (let at = 0; at < batches; at++) {
    const batch = encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(500_000) }], {})
    expect(await cluster.answer((answered) => cluster.named(1, 't').produced.append(batch, -1, answered))).toBe(
      ErrorCode.NONE,
    )
  }
  return cluster
}

it('a pass continues after a restart', async () => {
  const cluster = await written([1], 40_000, 20)
  const status = () => cluster.broker(1).status()
  expect(await cluster.until(() => status().counters.scrubbedBytes > 8e6)).toBe(true)
  cluster.kill(1)
  cluster.start(1)
  expect(await cluster.until(() => status().integrity.oldestCheckAgeMs > 30_000)).toBe(true)
  expect(await cluster.until(() => status().integrity.oldestCheckAgeMs < 30_000)).toBe(true)
  expect(status().counters.scrubbedBytes).toBeLessThan(6e6)
})

it('a log that retention deletes faster than it is scrubbed does not keep the others waiting', async () => {
  const properties = new Map([
    ['log.scrub.interval.ms', '8000'],
    ['log.segment.bytes', '1048576'],
    ['log.retention.bytes', '1000000'],
    ['log.retention.check.interval.ms', '100'],
  ])
  const cluster = new VirtualCluster('outrun', 1, properties, {})
  const batch = (): Uint8Array => encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(500_000) }], {})
  await cluster.topic('busy', [[1]])
  await cluster.topic('t', [[1]])
  for (let step = 0; step < 60; step++) {
    await cluster.answer((answered) => cluster.named(1, 'busy').produced.append(batch(), -1, answered))
    if (step === 5) await cluster.produce(1, 't')
    await cluster.pass(200)
  }
  expect(cluster.broker(1).status().integrity.oldestCheckAgeMs).toBeLessThan(8_000)
})

it('an interval of 0 turns scrubbing off', async () => {
  const cluster = await written([1], 0)
  await cluster.pass(70_000)
  expect(cluster.broker(1).status().counters.scrubbedBytes).toBe(0)
})

it('the only replica stays in service with its damage, and remembers it after a restart', async () => {
  const cluster = await written([1], 40_000)
  const damaged = () => cluster.broker(1).status().integrity.damaged
  cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
  await cluster.pass(45_000)
  expect(damaged()).toMatchObject([{ topic: 't', partition: 0 }])
  expect(cluster.log.lines.filter(({ event }) => event.includes('cannot be repaired yet'))).toHaveLength(1)
  await cluster.stop(1)
  cluster.start(1)
  await cluster.pass(3_000)
  expect(damaged()).toHaveLength(1)
  expect(await cluster.produce(1, 't')).toBe(ErrorCode.NONE)
})

it('a repair waits for the broker that has the intact copy', async () => {
  const cluster = await written([1, 2], 2_000)
  await cluster.stop(2)
  cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
  await cluster.pass(10_000)
  expect(cluster.broker(1).status().integrity).toMatchObject({ damagedSegments: 1, repairedSegments: 0 })
  cluster.start(2)
  await cluster.pass(15_000)
  expect(cluster.broker(1).status().integrity).toMatchObject({ damagedSegments: 0, repairedSegments: 1 })
})

it('a removed replica is deleted only when the remaining one is whole', async () => {
  const cluster = await written([1, 2], 0)
  cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
  cluster.controller.decide({
    kind: 'alterReassignments',
    partitions: [{ topic: 't', partition: 0, replicas: [1] }],
    mayChangeFactor: true,
  })
  expect(await cluster.until(() => cluster.broker(2).status().integrity.retiredLogs === 1)).toBe(true)
  expect(await cluster.until(() => cluster.broker(2).status().integrity.retiredLogs === 0)).toBe(true)
  expect(cluster.broker(1).status().integrity).toMatchObject({ damagedSegments: 0, repairedSegments: 1 })
  expect(await cluster.dirs(2)).not.toContain('t-0')
})

it('a batch that is larger than a frame between brokers is repaired', async () => {
  const cluster = await written([1, 2], 2_000, 0)
  const batch = encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(MAX_FRAME_BYTES) }], {})
  await cluster.answer((answered) => cluster.named(1, 't').produced.append(batch, -1, answered))
  expect(await cluster.until(() => cluster.named(2, 't').log.durableEnd === 1)).toBe(true)
  cluster.hardware(2).storage.corrupt(FIRST, 'flipped')
  expect(await cluster.until(() => cluster.broker(2).status().integrity.repairedSegments === 1)).toBe(true)
})

it('a leader gives way if it has lost committed records together with some that no follower has', async () => {
  const cluster = await written([1, 2], 0, 1)
  cluster.links('cut', 'b1', ['b2'])
  const batch = encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(500_000) }], {})
  await cluster.answer((answered) => cluster.named(1, 't').produced.append(batch, 1, answered))
  cluster.hardware(1).storage.corrupt(FIRST, 'unreadable')
  cluster.links('heal', 'b1', ['b2'])
  await cluster.pass(10_000)
  for (const id of [1, 2]) {
    expect(cluster.broker(id).status().integrity.damagedSegments).toBe(0)
    expect(cluster.named(id, 't').log.endOffset).toBe(1)
  }
})
