import { ErrorCode } from '@millrace/base'
import { FetchApi, type FetchRequest, type FetchResponse } from '@millrace/protocol'
import { leaderEpoch, setLeaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { type Client, text } from '../../src/index.ts'
import { fetched } from '../fake-answers.ts'
import { FakeCluster, type FakePartition } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'
import { batch, TOPIC } from './reading.ts'

const PARTITION_KEY = `${TOPIC}/0`
const READER = { value: text, maxWaitMs: 20 }

/**
 * A fake cluster's only partition, with one record per batch. Its leader checks each fetch's epoch for divergence
 * (KIP-320).
 */
class EpochLog {
  private readonly cluster: FakeCluster
  private readonly log: FakePartition

  constructor(cluster: FakeCluster) {
    this.cluster = cluster
    this.log = cluster.partition(TOPIC, 0)
    cluster.script(FetchApi, ({ request }) => this.diverging(request) ?? 'pass', Number.POSITIVE_INFINITY)
  }

  /** Elects a new leader that has only the first `kept` records, and then appends `values`. */
  elect(kept: number, ...values: readonly string[]): this {
    this.log.batches.length = kept
    this.log.epoch++
    for (const value of values) {
      const bytes = batch([value])
      setLeaderEpoch(bytes, 0, this.log.epoch)
      this.cluster.append(TOPIC, 0, bytes)
    }
    return this
  }

  private diverging({ topics: [requested] }: FetchRequest): FetchResponse | null {
    const { topic = '', topicId = '', partitions: [first] = [] } = requested ?? {}
    if (first === undefined || first.lastFetchedEpoch < 0 || first.currentLeaderEpoch !== this.log.epoch) return null
    const epochs = this.log.batches
      .map((stored) => leaderEpoch(stored, 0))
      .filter((epoch) => epoch <= first.lastFetchedEpoch)
    const divergingEpoch = { epoch: epochs.at(-1) ?? first.lastFetchedEpoch, endOffset: epochs.length }
    if (divergingEpoch.epoch === first.lastFetchedEpoch && divergingEpoch.endOffset >= first.fetchOffset) return null
    const partitions = [{ ...fetched(0, ErrorCode.NONE), divergingEpoch }]
    const responses = [{ topic, topicId, partitions }]
    return { throttleTimeMs: 0, errorCode: 0, sessionId: 0, responses, nodeEndpoints: [] }
  }
}

/** Starts a new group member, and returns the values that it reads up to `last`. */
async function readInGroup(client: Client, last: string, options: object = {}): Promise<(string | null)[]> {
  const consumer = client.consumer({ group: 'billing', topics: [TOPIC], ...READER, ...options })
  const seen: (string | null)[] = []
  await consumer.run(({ value }) => {
    seen.push(value)
    if (value === last) void consumer.close()
  })
  return seen
}

describe('a consumer without a group whose log is truncated and grows beyond its position', () => {
  async function read(cluster: FakeCluster, log: EpochLog, options: object): Promise<(string | null)[]> {
    const seen: (string | null)[] = []
    for await (const { value } of cluster.client().consumer({ assign: [{ topic: TOPIC }], ...READER, ...options })) {
      if (seen.push(value) === 3) log.elect(1, 'new 1', 'new 2', 'new 3')
      if (value === 'new 3') break
    }
    return seen
  }

  it('fails by default, and says where the log has changed', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept', 'lost 1', 'lost 2')
    await expect(read(cluster, log, {})).rejects.toMatchObject({
      code: ErrorCode.OFFSET_OUT_OF_RANGE,
      message: expect.stringContaining('truncated from offset 3 to 1'),
    })
  })

  it.each(['earliest', 'latest'])('goes on where the log has changed with onOutOfRange %s', async (onOutOfRange) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept', 'lost 1', 'lost 2')
    expect(await read(cluster, log, { onOutOfRange })).toEqual(['kept', 'lost 1', 'lost 2', 'new 1', 'new 2', 'new 3'])
  })

  it('rewinds to the start of its last epoch if the new leader never had that epoch', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept', 'unread')
    const { batches } = cluster.partition(TOPIC, 0)
    const [, unread] = batches
    log.elect(1, 'lost 1', 'lost 2')
    const seen: (string | null)[] = []
    const consumer = cluster.client().consumer({ assign: [{ topic: TOPIC }], ...READER, onOutOfRange: 'earliest' })
    for await (const { value } of consumer) {
      if (seen.push(value) === 3) {
        batches[1] = unread as Buffer
        log.elect(2, 'new 1', 'new 2')
      }
      if (value === 'new 2') break
    }
    expect(seen).toEqual(['kept', 'lost 1', 'lost 2', 'unread', 'new 1', 'new 2'])
  })
})

describe('a group', () => {
  it('commits the leader epoch, by which its next member detects a truncation', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept', 'lost 1', 'lost 2').elect(3)
    const group = ScriptedGroup.on(cluster)
    await readInGroup(cluster.client(), 'lost 2')
    // The committed epoch is the last record's, not the current leader's.
    expect([group.committed.get(PARTITION_KEY), group.leaderEpochs.get(PARTITION_KEY)]).toEqual([3, 1])
    log.elect(1, 'new 1', 'new 2', 'new 3')
    expect(await readInGroup(cluster.client(), 'new 3')).toEqual(['new 1', 'new 2', 'new 3'])
    expect([group.committed.get(PARTITION_KEY), group.leaderEpochs.get(PARTITION_KEY)]).toEqual([4, 3])
  })

  it('commits explicit offsets with the epoch of their own records', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    new EpochLog(cluster).elect(0, 'a', 'b').elect(2, 'c')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', ...READER })
    const epochs = []
    for await (const { topic, partition, value } of consumer) {
      if (value !== 'c') continue
      for (const offset of [2, 3, 9]) {
        await consumer.commit([{ topic, partition, offset }])
        epochs.push(group.leaderEpochs.get(PARTITION_KEY))
      }
      break
    }
    expect(epochs).toEqual([1, 2, -1])
  })

  it('continues at the offset of a restored cluster, and does not commit its old position', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'a', 'b', 'lost 1', 'lost 2')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', ...READER })
    const seen: unknown[] = []
    void consumer.run(({ value }) => seen.push(value))
    await expect.poll(() => seen).toHaveLength(4)
    cluster.partition(TOPIC, 0).epoch += 100_000
    log.elect(2)
    group.committed.set(PARTITION_KEY, 1)
    group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
    await expect.poll(() => seen.slice(4)).toEqual(['b'])
    await consumer.commit([{ topic: TOPIC, partition: 0, offset: 4 }])
    expect(group.committed.get(PARTITION_KEY)).toBe(1)
    await consumer.commit([{ topic: TOPIC, partition: 0, offset: 2 }])
    expect(group.committed.get(PARTITION_KEY)).toBe(2)
  })

  it('goes on at an offset that was copied from another cluster with a higher epoch', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    new EpochLog(cluster).elect(0, 'a', 'b', 'c', 'd')
    const group = ScriptedGroup.on(cluster)
    group.committed.set(PARTITION_KEY, 2)
    group.leaderEpochs.set(PARTITION_KEY, 9)
    expect(await readInGroup(cluster.client(), 'd')).toEqual(['c', 'd'])
    const [fetch] = cluster.seen.filter(({ api }) => api === FetchApi.name)
    expect(fetch?.request).toMatchObject({ topics: [{ partitions: [{ fetchOffset: 2, lastFetchedEpoch: -1 }] }] })
  })

  it('detects the truncation also in a member that has not looked at the topic for a while', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept')
    ScriptedGroup.on(cluster)
    const idle = cluster.client()
    await readInGroup(idle, 'kept')
    log.elect(1, 'lost 1', 'lost 2')
    await readInGroup(cluster.client(), 'lost 2')
    log.elect(1, 'new 1', 'new 2', 'new 3')
    cluster.time.skip(5_000)
    expect(await readInGroup(idle, 'new 3')).toEqual(['new 1', 'new 2', 'new 3'])
  })

  it('commits the records after a truncation, also if they end at the offset that it has committed before', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const log = new EpochLog(cluster).elect(0, 'kept', 'lost')
    const group = ScriptedGroup.on(cluster)
    await readInGroup(cluster.client(), 'lost')
    log.elect(1, 'new')
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], commit: 'manual', ...READER })
    for await (const { value } of consumer) {
      expect(value).toBe('new')
      await consumer.commit()
      break
    }
    expect([group.committed.get(PARTITION_KEY), group.leaderEpochs.get(PARTITION_KEY)]).toEqual([2, 2])
  })

  it('sees no truncation in an offset that was committed with an epoch without records', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    new EpochLog(cluster).elect(0, 'a').elect(1).elect(1, 'b')
    const group = ScriptedGroup.on(cluster)
    group.committed.set(PARTITION_KEY, 1)
    group.leaderEpochs.set(PARTITION_KEY, 2)
    expect(await readInGroup(cluster.client(), 'b', { onOutOfRange: 'fail' })).toEqual(['b'])
  })
})
