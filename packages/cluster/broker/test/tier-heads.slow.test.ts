import { ErrorCode } from '@millrace/base'
import { NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import { describe, expect, it } from 'vitest'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { batchOf, Cluster, eventually, type Produced, type TestBroker } from './cluster.ts'
import { contents, logOf } from './contents.ts'

/** Starts a cluster with a tiered topic. The tests fake uploads by writing `tierHead` metadata records. */
async function tiered(seed: string, replicas = [1, 2, 3]): Promise<Cluster> {
  const cluster = await Cluster.started(seed, replicas.length)
  for (const brokerId of replicas) cluster.controller.decide({ kind: 'locateTier', brokerId, location: 's3://bucket' })
  await cluster.topic('t', replicas, { 'remote.storage.enable': 'true' })
  return cluster
}

function headRecord({ controller }: Cluster, head: Partial<TierHead>) {
  const { topicId, partition } = controller.partition('t')
  const value = { ...NO_TIER_HEAD, version: 1, manifest: 'm', lastEpoch: 0, ...head, topicId, partition }
  return { name: 'tierHead', value } as const
}

const replicaOf = (broker: TestBroker): BrokerReplica => broker.replica('t') as BrokerReplica
const logged = ({ log }: TestBroker, text: string): boolean => log.lines.some(({ event }) => event.includes(text))

async function write(broker: TestBroker, values: string, acks: 1 | -1 = -1): Promise<void> {
  for (const value of values)
    await eventually(async () => expect((await broker.produce('t', [value], acks)).error).toBe(ErrorCode.NONE))
}

function strays({ disk }: TestBroker): Promise<number> {
  return new Promise((resolve) => disk.list('/data/stray', (error, all) => resolve(error === null ? all.length : 0)))
}

function deleteRecords(broker: TestBroker, offset: number): Promise<[ErrorCode, number]> {
  return new Promise((resolve) => void broker.replica('t').deleteRecords(offset, (...result) => resolve(result)))
}

async function allHave(cluster: Cluster, records: readonly string[]): Promise<void> {
  for (const broker of cluster.brokers)
    await eventually(async () => expect(await contents(broker, 't')).toEqual(records))
}

/**
 * Creates diverged logs. Broker 1 has `a` followed by `values`, all in epoch 0. Broker 2 leads epoch 1 and uploads `a`,
 * `x` and `y`.
 */
async function diverged(seed: string, values: string): Promise<Cluster> {
  const cluster = await tiered(seed, [1, 2])
  const { controller, network } = cluster
  await write(cluster.broker(1), 'a')
  network.cut('b1', 'b2', 'broken')
  controller.force('t', { isr: [1] })
  await write(cluster.broker(1), values)
  controller.force('t', { leader: 2, isr: [2] })
  await write(cluster.broker(2), 'xyz')
  controller.commit([headRecord(cluster, { endOffset: 3, lastEpoch: 1 })])
  return cluster
}

describe('a new leader of a tiered partition', () => {
  it.each([{ endOffset: 70 }, { endOffset: 20, startOffset: 70 }, { manifest: null, lastEpoch: -1, startOffset: 70 }])(
    'continues empty logs after the head %o',
    async (head) => {
      await using cluster = await tiered('empty')
      const { controller } = cluster
      controller.commit([headRecord(cluster, head), controller.partitionChange('t', { leader: 2 })])
      await write(cluster.broker(2), 'a')
      await allHave(cluster, ['70:a'])
      expect(await strays(cluster.broker(2))).toBe(0)
    },
  )

  it('keeps a log that has the uploaded records', async () => {
    await using cluster = await tiered('complete')
    await write(cluster.broker(1), 'ab')
    cluster.controller.commit([headRecord(cluster, { endOffset: 2 })])
    cluster.controller.force('t', { leader: 2 })
    await write(cluster.broker(2), 'c')
    await allHave(cluster, ['0:a', '1:b', '2:c'])
    expect(await strays(cluster.broker(2))).toBe(0)
  })

  it.each(['b', 'bc', 'bcdef'])('moves a log with the other records "%s" to stray/', async (values) => {
    await using cluster = await diverged('diverged', values)
    const leader = cluster.broker(1)
    cluster.controller.force('t', { leader: 1, isr: [1], recovering: true })
    await eventually(async () => expect(await strays(leader)).toBe(1))
    await write(leader, 'n')
    expect(logged(leader, 'lacks records that were uploaded')).toBe(true)
    cluster.network.heal('b1', 'b2')
    await allHave(cluster, ['3:n'])
    expect(await leader.produce('t', ['o'])).toMatchObject({ baseOffset: 4, logStart: 0 })
  })

  it('is not replaced by a follower whose records contradict the uploaded ones', async () => {
    await using cluster = await diverged('contradicted', 'bcdef')
    const { controller } = cluster
    const { value } = controller.partitionChange('t', {})
    controller.commit([{ name: 'partitionChange', value: { ...value, lastNonIsrElectionEpoch: 1 } } as never])
    cluster.network.heal('b1', 'b2')
    await allHave(cluster, ['0:a', '1:x', '2:y', '3:z'])
    expect(await strays(cluster.broker(1))).toBe(1)
    expect(controller.partition('t').leader).toBe(2)
  })
})

describe('DeleteRecords on a tiered partition', () => {
  it('moves the local log start only after the commit, and resends the commit on a new session', async () => {
    await using cluster = await tiered('delete')
    const { controller } = cluster
    const leader = cluster.broker(1)
    const commits = (): number => controller.received.filter(({ kind }) => kind === 'commitTiers').length
    await write(leader, 'abcd')
    controller.mute = true
    const results = Promise.all([1, 3, 2].map((offset) => deleteRecords(leader, offset)))
    await eventually(() => expect(commits()).toBe(1))
    expect(logOf(leader, 't').logStart).toBe(0)
    controller.mute = false
    controller.dropAll()
    expect(await results).toMatchObject([{ 0: ErrorCode.NONE }, [ErrorCode.NONE, 3], [ErrorCode.NONE, 3]])
    expect(commits()).toBe(3)
    expect(replicaOf(leader).tierHead?.startOffset).toBe(3)
    await allHave(cluster, ['3:d'])
  })

  it('deletes remote records below the local log', async () => {
    await using cluster = await tiered('remote')
    const { controller } = cluster
    controller.commit([headRecord(cluster, { endOffset: 70 }), controller.partitionChange('t', { leader: 2 })])
    await write(cluster.broker(2), 'a')
    expect(await deleteRecords(cluster.broker(2), 30)).toEqual([ErrorCode.NONE, 30])
    expect(await deleteRecords(cluster.broker(2), 10)).toEqual([ErrorCode.NONE, 30])
    expect((await cluster.broker(2).produce('t', ['b'])).logStart).toBe(30)
  })

  it('holds on a leader that missed it', async () => {
    await using cluster = await tiered('missed', [1, 2])
    await write(cluster.broker(1), 'abc')
    cluster.network.cut('b1', 'b2', 'broken')
    cluster.controller.force('t', { isr: [1] })
    expect(await deleteRecords(cluster.broker(1), 2)).toEqual([ErrorCode.NONE, 2])
    cluster.controller.force('t', { leader: 2, isr: [2] })
    await allHave(cluster, ['2:c'])
  })
})

describe('a batch that is only in remote storage', () => {
  const batch = (producerEpoch = 1): Uint8Array =>
    batchOf(['a'], Date.now(), { producerId: 7, producerEpoch, baseSequence: 0 })
  const files = ({ disk }: TestBroker): Promise<string[]> =>
    new Promise((resolve) => disk.list('/data/t-0', (_, all) => resolve(all.map(({ name }) => name))))

  /**
   * Sets up a cluster in which broker 1 has deleted a producer's batch from its local log, and broker 2 has copied only
   * later records.
   */
  async function deletedLocally(): Promise<Cluster> {
    const cluster = await tiered('producers', [1, 2])
    const leader = cluster.broker(1)
    cluster.network.cut('b1', 'b2', 'broken')
    cluster.controller.force('t', { isr: [1] })
    logOf(leader, 't').configure({ ...replicaOf(leader).settings.log, segmentBytes: 100 })
    await leader.append('t', batch())
    await write(leader, 'b')
    cluster.controller.commit([headRecord(cluster, { endOffset: 1 })])
    await eventually(() => expect(replicaOf(leader).tierHead).not.toBeNull())
    logOf(leader, 't').advanceLogStart(1)
    replicaOf(leader).step({ kind: 'logStart', offset: 1 })
    await eventually(async () => expect(await files(leader)).not.toContain('00000000000000000000.log'))
    cluster.network.heal('b1', 'b2')
    await allHave(cluster, ['1:b'])
    await cluster.isr('t', [1, 2])
    return cluster
  }

  async function retriedOn(cluster: Cluster, id: number): Promise<Produced> {
    const leader = cluster.broker(id)
    cluster.controller.force('t', { leader: id, isr: [id] })
    await write(leader, 'c')
    expect((await leader.append('t', batch(0))).error).toBe(ErrorCode.INVALID_PRODUCER_EPOCH)
    return leader.append('t', batch())
  }

  it('is not written again by a replica that never had it', async () => {
    await using cluster = await deletedLocally()
    expect(await retriedOn(cluster, 2)).toMatchObject({ error: ErrorCode.NONE, baseOffset: 0 })
  })

  it.each([1, 2])('is not written again after broker %i has crashed and lost its snapshots', async (id) => {
    await using cluster = await deletedLocally()
    const broker = cluster.broker(id)
    broker.kill()
    const snapshots = (await files(broker)).filter((name) => name.endsWith('.snapshot')).map((name) => `t-0/${name}`)
    for (const name of [...snapshots, 'settled-logs'])
      await new Promise((resolve) => broker.disk.remove(`/data/${name}`, resolve))
    await broker.start()
    expect(await retriedOn(cluster, id)).toMatchObject({ error: ErrorCode.NONE, baseOffset: 0 })
  })
})

it('a broker without remote.log.storage.url reports its tiered topics', async () => {
  await using cluster = await tiered('no URL', [1])
  expect(logged(cluster.broker(1), 'remote.log.storage.url is not set')).toBe(true)
})
