// Tests that much damage, or damage that remains, does not hold up what could be done.
import { type Disk, IoError, type IoErrorCode, overrideLimits } from '@millrace/base'
import { encodeBatch } from '@millrace/records'
import { expect, it } from 'vitest'
import { VirtualCluster } from '../virtual-cluster.ts'

const SEGMENTS = 12
const path = (log: string, offset = 0): string => `/data/${log}/${String(offset).padStart(20, '0')}.log`
const integrityOf = (cluster: VirtualCluster, id: number) => cluster.broker(id).status().integrity

/** Writes a segment for each offset of topic `t`, and one small batch to each partition of topic `u`. */
async function written(replicas: readonly number[], partitions = 1): Promise<VirtualCluster> {
  // A broker could otherwise repair a segment from its own tail cache.
  using _ = overrideLimits({ tailCacheBytes: 512 })
  const properties = new Map([
    ['log.scrub.interval.ms', '0'],
    ['log.segment.bytes', '1048576'],
  ])
  const cluster = new VirtualCluster('much-damage', replicas.length, properties, {})
  const append = (topic: string, partition: number, bytes: number): Promise<unknown> => {
    const batch = encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(bytes) }], {})
    return cluster.answer((answered) => cluster.named(1, topic, partition).produced.append(batch, -1, answered))
  }
  await cluster.topic('t', [replicas])
  await cluster.topic('u', Array<readonly number[]>(partitions).fill(replicas))
  for (let at = 0; at <= SEGMENTS; at++) await append('t', 0, 600_000)
  for (let at = 0; at < partitions; at++) await append('u', at, 2_000)
  await cluster.pass(2_000)
  return cluster
}

/** Damages a segment on a broker, where a reader then finds it. */
function spoil(cluster: VirtualCluster, topic: string, partition: number, offset: number, id = 1): void {
  expect(cluster.hardware(id).storage.corrupt(path(`${topic}-${partition}`, offset), 'unreadable')).toBe(true)
  cluster.named(id, topic, partition).log.read(offset, 1, offset + 1, () => {})
}

/** Makes broker 1 fail to open the first segment of `t` this many times. */
function refuse(cluster: VirtualCluster, code: IoErrorCode, times: number): void {
  const { disk, timers } = cluster.broker(1).context.world
  const usual = disk.open.bind(disk)
  const open: Disk['open'] = (file, how, done) =>
    file === path('t-0') && times-- > 0
      ? void timers.after(0, () => done(new IoError(code, file, 'refused'), undefined as never))
      : usual(file, how, done)
  Object.assign(disk, { open })
}

/** Polls a verification on broker 1 for this long, and returns the last report. */
async function verify(cluster: VirtualCluster, topic: string, seconds: number, partition = 0) {
  const request = { topic, id: 'id', partitions: [{ partition, from: 0, below: 0 }] }
  const poll = () => cluster.broker(1).context.integrity.verify(request).partitions[0]
  for (let at = 0; at < seconds; at++) {
    poll()
    await cluster.pass(1_000)
  }
  return poll()
}

/** Makes broker 1 repair all segments of `t` from a slow donor. */
async function repairSlowly(cluster: VirtualCluster): Promise<void> {
  cluster.setPersistentFault(2, { affects: (file) => file.includes('/t-0/'), extraUs: 700_000 })
  for (let at = 0; at < SEGMENTS; at++) spoil(cluster, 't', 0, at)
  await cluster.pass(1_000)
}

it('a leader gives way while its repair waits for that of another log', async () => {
  const cluster = await written([1, 2])
  await repairSlowly(cluster)
  expect(await cluster.until(() => integrityOf(cluster, 1).repairedSegments === 2)).toBe(true)
  spoil(cluster, 'u', 0, 0)
  expect(await cluster.until(() => cluster.named(2, 'u').machine.role === 'leader')).toBe(true)
  expect(integrityOf(cluster, 1).repaired.map(({ topic }) => topic)).not.toContain('u')
})

it('replicas that both wait for their repairs do not pass the leadership back and forth', async () => {
  const cluster = await written([1, 2])
  const batch = encodeBatch([{ timestamp: -1, key: null, value: new Uint8Array(1_047_000) }], {})
  await cluster.answer((answered) => cluster.named(1, 'u').produced.append(batch, -1, answered))
  await cluster.pass(2_000)
  const epochs = () => ['t', 'u'].map((topic) => cluster.named(1, topic).machine.leaderEpoch)
  const before = epochs()
  for (const id of [1, 2])
    cluster.setPersistentFault(id, { affects: (file) => file.includes('/t-0/'), extraUs: 700_000 })
  for (let at = 0; at < SEGMENTS; at++) spoil(cluster, 't', 0, at, 1 + (at % 2))
  await cluster.pass(2_000)
  for (const id of [1, 2]) spoil(cluster, 'u', 0, id - 1, id)
  const repaired = () => [1, 2].map((id) => integrityOf(cluster, id).repairedSegments)
  for (let at = 0; at < 120 && Math.max(...repaired()) < 4; at++) await cluster.pass(1_000)
  expect(epochs()).toEqual(before)
  for (const id of [1, 2]) cluster.setPersistentFault(id, null)
  await cluster.pass(10_000)
  expect(repaired()).toEqual([7, 7])
})

it('a segment that cannot be repaired does not turn the time of the other repairs into a pause', async () => {
  const cluster = await written([1, 2])
  cluster.hardware(2).storage.corrupt(path('t-0'), 'unreadable')
  await repairSlowly(cluster)
  expect(await cluster.until(() => integrityOf(cluster, 1).repairedSegments === SEGMENTS - 1)).toBe(true)
  cluster.setPersistentFault(2, null)
  spoil(cluster, 't', 0, 1)
  await cluster.pass(20_000)
  expect(integrityOf(cluster, 1).repairedSegments).toBe(SEGMENTS)
})

it('a verification does not wait for each segment that cannot be repaired', async () => {
  const cluster = await written([1, 2])
  for (let at = 0; at < SEGMENTS; at++)
    for (const id of at === SEGMENTS - 1 ? [1] : [1, 2])
      cluster.hardware(id).storage.corrupt(path('t-0', at), 'unreadable')
  const report = await verify(cluster, 't', 10)
  expect(report).toMatchObject({ isDone: true, repairedSegments: 1 })
  expect(report?.damage).toHaveLength(SEGMENTS - 1)
})

it('a verification does not wait for the other logs that cannot be repaired', async () => {
  const cluster = await written([1], 60)
  for (let at = 0; at < 60; at++) spoil(cluster, 'u', at, 0)
  await cluster.pass(90_000)
  expect(await verify(cluster, 'u', 8)).toMatchObject({ isDone: true })
})

it('a verification reports a file that it may not open, and lets the next one run', async () => {
  const cluster = await written([1])
  refuse(cluster, 'EACCES', Infinity)
  expect(await verify(cluster, 't', 2)).toMatchObject({ isDone: false, unavailable: null })
  expect(await verify(cluster, 'u', 12)).toMatchObject({ isDone: true })
  expect((await verify(cluster, 't', 0))?.unavailable).toContain(path('t-0'))
})

it('a verification outlasts a short lack of file descriptors', async () => {
  const cluster = await written([1])
  refuse(cluster, 'EMFILE', 30)
  expect(await verify(cluster, 't', 2)).toMatchObject({ isDone: false, unavailable: null })
  expect(await verify(cluster, 't', 4)).toMatchObject({ isDone: true, unavailable: null, damage: [] })
})

it('removed replicas that must be kept do not hold up the deletion of the others', async () => {
  using _ = overrideLimits({ replicasPerTurn: 2 })
  const cluster = await written([1, 2], 3)
  for (const id of [1, 2])
    for (const log of ['u-0', 'u-1']) cluster.hardware(id).storage.corrupt(path(log), 'unreadable')
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'u', partition, replicas: [1] }))
  cluster.controller.decide({ kind: 'alterReassignments', partitions, mayChangeFactor: true })
  await cluster.pass(15_000)
  expect(integrityOf(cluster, 2).retiredLogs).toBe(2)
  expect(await cluster.dirs(2)).not.toContain('u-2')
})
