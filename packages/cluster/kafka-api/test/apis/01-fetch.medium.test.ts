import type { ReadLimits } from '@millrace/broker'
import { ErrorCode, IoError } from '@millrace/base'
import { FetchApi, ProduceApi } from '@millrace/protocol'
import type { FetchResponse } from '@millrace/protocol'
import { splitBatches } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { idOf } from '../fake-image.ts'
import { batch, fetch, fetchedPartitions, fetchRequest, fill, harness, produceRequest } from '../harness.ts'
import type { FetchedPartition as PartitionResponse } from '../harness.ts'

describe('Fetch', () => {
  test.each([4, 5, 7, 9, 11, 12, 13, 15, 17, 18])(
    'in version %i returns the records with high watermark, last stable offset and log start',
    (version) => {
      const { broker, connect } = harness()
      const [replica] = broker.topic('t')
      const client = connect()
      fill(client, 't', 3)
      const [partition] = fetch(client, [{ topic: 't', offset: 1 }], { version })
      expect(partition).toMatchObject({
        errorCode: 0,
        highWatermark: 3,
        lastStableOffset: 3,
        abortedTransactions: null,
      })
      expect(partition?.logStartOffset).toBe(version >= 5 ? 0 : -1)
      const expected = Buffer.concat((replica?.batches ?? []).slice(1))
      expect(Buffer.from(partition?.records as Uint8Array)).toEqual(expected)
    },
  )

  test('with read_committed returns an empty list of aborted transactions', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const [partition] = fetch(connect(), [{ topic: 't' }], { isolationLevel: 1, maxWaitMs: 0 })
    expect(partition?.abortedTransactions).toEqual([])
  })

  test('waits for max_wait_ms when there are no records, and then returns empty bytes', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 300 }))
    world.time.pass(290)
    expect(client.receive()).toEqual([])
    world.time.pass(30)
    const [answer] = client.receive()
    expect(fetchedPartitions(answer?.value as FetchResponse)[0]).toMatchObject({
      errorCode: 0,
      records: new Uint8Array(0),
    })
  })

  test('responds as soon as min_bytes are below the high watermark', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.hasNoFollowers = false
    const reader = connect()
    const writer = connect()
    const size = batch(['x']).length
    reader.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000, minBytes: 2 * size }))
    writer.send(ProduceApi, 9, produceRequest('t', batch(['x']), { acks: 1 }))
    world.time.turn()
    replica?.replicate()
    expect(reader.receive()).toEqual([])
    writer.send(ProduceApi, 9, produceRequest('t', batch(['y']), { acks: 1 }))
    world.time.turn()
    expect(reader.receive()).toEqual([])
    replica?.replicate()
    const [answer] = reader.receive()
    expect(fetchedPartitions(answer?.value as FetchResponse)[0]?.records?.length).toBe(2 * size)
  })

  test('returns the records of all partitions that changed in the same turn', () => {
    const { world, broker, connect } = harness()
    broker.topic('t', 2)
    const reader = connect()
    const writer = connect()
    const positions = [0, 1].map((partition) => ({ topic: 't', partition }))
    reader.send(FetchApi, 11, fetchRequest(positions, { maxWaitMs: 60_000 }))
    writer.send(ProduceApi, 9, {
      transactionalId: null,
      acks: 1,
      timeoutMs: 0,
      topicData: [
        { name: 't', topicId: idOf('t'), partitionData: [0, 1].map((index) => ({ index, records: batch(['x']) })) },
      ],
    })
    world.time.turn()
    const [answer] = reader.receive()
    expect(fetchedPartitions(answer?.value as FetchResponse).map(({ records }) => records?.length)).toEqual([72, 72])
  })

  test('stops waiting when the broker is no longer the leader of a partition', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
    world.time.turn()
    if (replica !== undefined) replica.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
    replica?.notifyWatchers()
    const [answer] = client.receive()
    expect(fetchedPartitions(answer?.value as FetchResponse)[0]).toMatchObject({
      errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER,
      highWatermark: -1,
      lastStableOffset: -1,
    })
  })

  test('does not wait when a partition has an error, and returns the records of the others', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    fill(client, 't', 1)
    const partitions = fetch(client, [{ topic: 'nowhere' }, { topic: 't', offset: 99 }, { topic: 't' }], {
      maxWaitMs: 60_000,
      minBytes: 1000,
    })
    expect(partitions.map(({ errorCode, highWatermark }) => [errorCode, highWatermark])).toEqual([
      [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1],
      [ErrorCode.OFFSET_OUT_OF_RANGE, -1],
      [ErrorCode.NONE, 1],
    ])
    expect(partitions[2]?.records?.length).toBeGreaterThan(0)
  })

  test('responds at once without partitions or with max_wait_ms=0', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.send(FetchApi, 11, fetchRequest([], { maxWaitMs: 60_000 }))
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 0 }))
    world.time.turn()
    expect(client.receive()).toHaveLength(2)
  })

  test('returns the first batch of the first partition with records whole, whatever the limits', () => {
    const { broker, connect } = harness()
    broker.topic('empty')
    broker.topic('large')
    broker.topic('small')
    const client = connect()
    fill(client, 'large', 2, 5000)
    fill(client, 'small', 2, 10)
    const positions = ['empty', 'large', 'small'].map((topic) => ({ topic, maxBytes: 10 }))
    const partitions = fetch(client, positions, { maxBytes: 10 })
    expect(partitions.map(({ records }) => splitBatches(records as Uint8Array).length)).toEqual([0, 1, 0])
  })

  test('keeps to the limits of the other partitions and of the response', () => {
    const { broker, connect } = harness()
    broker.topic('a')
    broker.topic('b')
    broker.topic('c')
    const client = connect()
    for (const topic of ['a', 'b', 'c']) fill(client, topic, 10, 1000)
    const size = batch(['v'.repeat(1000)]).length
    const positions = ['a', 'b', 'c'].map((topic) => ({ topic, maxBytes: 3 * size }))
    const counts = (list: PartitionResponse[]): number[] => list.map(({ records }) => (records?.length ?? 0) / size)
    expect(counts(fetch(client, positions))).toEqual([3, 3, 3])
    expect(counts(fetch(client, positions, { maxBytes: 4 * size }))).toEqual([3, 1, 0])
    expect(counts(fetch(client, positions, { maxBytes: 2 ** 31 - 1 }))).toEqual([3, 3, 3])
    expect(counts(fetch(client, positions, { maxBytes: -1 }))).toEqual([1, 0, 0])
  })

  test('returns at most fetch.max.bytes, whatever the client requests', () => {
    const { broker, connect } = harness({ properties: { 'fetch.max.bytes': '5000' } })
    broker.topic('t')
    const client = connect()
    fill(client, 't', 10, 1000)
    const [partition] = fetch(client, [{ topic: 't', maxBytes: 2 ** 31 - 1 }], { maxBytes: 2 ** 31 - 1 })
    expect(partition?.records?.length).toBeLessThanOrEqual(5000)
    expect(partition?.records?.length).toBeGreaterThan(3000)
  })

  test('reads partitions from disk in parallel, and returns KAFKA_STORAGE_ERROR for a failed read', () => {
    const { broker, connect } = harness()
    const replicas = broker.topic('t', 3)
    const client = connect()
    for (let index = 0; index < 3; index++)
      client.ask(ProduceApi, 9, produceRequest('t', batch(['v'.repeat(100)]), { index }))
    for (const replica of replicas) replica.readsFromDisk = true
    if (replicas[1] !== undefined) replicas[1].readErrors = 2
    const positions = [0, 1, 2].map((partition) => ({ topic: 't', partition }))
    expect(fetch(client, positions).map(({ errorCode, records }) => [errorCode, (records?.length ?? 0) > 0])).toEqual([
      [0, true],
      [ErrorCode.KAFKA_STORAGE_ERROR, false],
      [0, true],
    ])
    expect(fetch(client, positions, { version: 5 })[1]?.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })

  test.each([
    ['its batch is above its limit', 100, 50_000],
    ['they had the whole response as their share', 10_000, 1000],
  ])('returns the records of a partition behind unreadable ones although %s', (_, partitionBytes, maxBytes) => {
    const { broker, connect } = harness()
    const client = connect()
    const positions = ['a', 'b', 'healthy'].map((topic) => {
      for (const replica of broker.topic(topic)) replica.readErrors = topic === 'healthy' ? 0 : Infinity
      fill(client, topic, 1, 5000)
      return { topic, maxBytes: partitionBytes }
    })
    const partitions = fetch(client, positions, { maxBytes })
    expect(partitions.map(({ errorCode, records }) => [errorCode, (records?.length ?? 0) > 0])).toEqual([
      [ErrorCode.KAFKA_STORAGE_ERROR, false],
      [ErrorCode.KAFKA_STORAGE_ERROR, false],
      [ErrorCode.NONE, true],
    ])
  })

  test('reports a failed remote read only if the response has no records, because kafkajs would discard them', () => {
    const { broker, world, connect } = harness()
    const [replica] = broker.topic('remote')
    broker.topic('healthy')
    const client = connect()
    const positions = [{ topic: 'remote' }, { topic: 'healthy' }]
    fill(client, 'remote', 1, 100)
    Object.assign(replica ?? {}, {
      read: (nextOffset: number, _: ReadLimits, done: (error: IoError, slice: object) => void) => {
        const pending = { parts: [], bytes: 0, nextOffset, isPending: true }
        world.timers.after(0, () => done(new IoError('EIO', 's3://bucket', 'no response'), pending))
        return null
      },
    })
    expect(fetch(client, positions)).toMatchObject([{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }, { errorCode: 0 }])
    fill(client, 'healthy', 1, 100)
    const [remote, healthy] = fetch(client, positions)
    expect(remote).toMatchObject({ errorCode: 0, highWatermark: 1 })
    expect(healthy?.records?.length).toBeGreaterThan(100)
  })

  test('does not reuse the memory of a read that was given up, because the disk may still fill it', () => {
    const { broker, world, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['v'])))
    let taken: Uint8Array | undefined
    Object.assign(replica ?? {}, {
      read: (_offset: number, { memory }: ReadLimits, done: (error: IoError) => void) => {
        taken = memory?.take(100)
        world.timers.after(1000, () => done(new IoError('EAGAIN', '/data', 'the disk does not answer')))
        return null
      },
    })
    expect(fetch(client, [{ topic: 't' }])[0]?.errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
    expect([taken?.length, broker.buffers.borrow()?.buffer === taken?.buffer]).toEqual([100, false])
  })

  test('returns a batch above the limits from the next partition when the first returned no records after all', () => {
    const { broker, connect } = harness()
    const [a] = broker.topic('a')
    broker.topic('b')
    const client = connect()
    fill(client, 'a', 1)
    fill(client, 'b', 1, 5000)
    if (a !== undefined) a.read = (offset) => ({ parts: [], bytes: 0, nextOffset: offset })
    const partitions = fetch(client, [{ topic: 'a' }, { topic: 'b', maxBytes: 100 }])
    expect(partitions.map(({ records }) => splitBatches(records as Uint8Array).length)).toEqual([0, 1])
  })

  test('checks the leader epoch of the client', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    fill(client, 't', 1)
    const error = (epoch: number): number | undefined => fetch(client, [{ topic: 't', epoch }])[0]?.errorCode
    expect([4, 5, 6, -1].map(error)).toEqual([ErrorCode.FENCED_LEADER_EPOCH, 0, ErrorCode.UNKNOWN_LEADER_EPOCH, 0])
  })

  test('refuses the id of a replica, with the error in the response from version 7 on and in each partition before', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    fill(client, 't', 1)
    const older = client.ask(FetchApi, 5, fetchRequest([{ topic: 't' }], { replicaId: 2 }))
    const newer = client.ask(FetchApi, 11, fetchRequest([{ topic: 't' }], { replicaId: 0 }))
    expect(newer.errorCode).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    for (const answer of [older, newer])
      expect(fetchedPartitions(answer)[0]).toMatchObject({
        errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        records: new Uint8Array(0),
      })
  })

  test('returns zstd to clients that ask with a version older than zstd, as Kafka does', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a'], { codec: 'zstd' })))
    const [newer] = fetch(client, [{ topic: 't' }], { version: 10 })
    const [older] = fetch(client, [{ topic: 't' }], { version: 4 })
    expect(older).toMatchObject({ errorCode: 0, records: newer?.records })
    expect(newer?.records?.length).toBeGreaterThan(0)
  })

  test('registers with the partition once for many fetches, and removes an idle registration', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    for (let i = 0; i < 50; i++) fetch(client, [{ topic: 't' }], { maxWaitMs: 50 })
    expect(replica?.registrations).toBe(1)
    expect(replica?.watchers.size).toBe(1)
    world.time.pass(60_000)
    expect(replica?.watchers.size).toBe(0)
    expect(fetch(client, [{ topic: 't' }], { maxWaitMs: 50 })).toHaveLength(1)
  })

  test('responds to hundreds of waiting clients after one produce', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const readers = Array.from({ length: 300 }, () => connect())
    for (const reader of readers) reader.send(FetchApi, 11, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
    world.time.turn()
    expect(replica?.registrations).toBe(1)
    fill(connect(), 't', 1)
    for (const reader of readers) {
      const [answer] = reader.receive()
      expect(fetchedPartitions(answer?.value as FetchResponse)[0]?.records?.length).toBeGreaterThan(0)
    }
  })

  test('returns topics and partitions in the order of the request', () => {
    const { broker, connect } = harness()
    broker.topic('t', 3)
    broker.topic('a', 1)
    const client = connect()
    const positions = [
      { topic: 't', partition: 2 },
      { topic: 'a', partition: 0 },
      { topic: 't', partition: 0 },
    ]
    const answer = client.ask(FetchApi, 11, fetchRequest(positions, { maxWaitMs: 0 }))
    expect(answer.responses.map(({ topic, partitions }) => [topic, partitions[0]?.partitionIndex])).toEqual([
      ['t', 2],
      ['a', 0],
      ['t', 0],
    ])
  })
})

describe('Fetch with min_bytes above its limits', () => {
  const size = batch(['v'.repeat(1000)]).length

  test.each([
    ['max_bytes', { maxBytes: size }, [{ topic: 't' }], 1],
    [
      'the limits of all partitions',
      {},
      [
        { topic: 't', maxBytes: 2 * size },
        { topic: 'u', maxBytes: size },
      ],
      3,
    ],
    ['limits below the smallest batch', {}, [{ topic: 't', maxBytes: 0 }], 1],
  ] as const)('does not wait for more than %s', (_, change, positions, batches) => {
    const { broker, connect } = harness()
    broker.topic('t')
    broker.topic('u')
    const client = connect()
    for (const topic of ['t', 'u']) fill(client, topic, 5, 1000)
    const partitions = fetch(client, positions, { maxWaitMs: 60_000, minBytes: 1_000_000, ...change })
    expect(partitions.reduce((sum, { records }) => sum + (records?.length ?? 0), 0)).toBe(batches * size)
  })

  test('waits while a partition can return more', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    broker.topic('u')
    const client = connect()
    fill(client, 't', 5, 1000)
    const positions = ['t', 'u'].map((topic) => ({ topic, maxBytes: size }))
    client.send(FetchApi, 11, fetchRequest(positions, { maxWaitMs: 60_000, minBytes: 1_000_000 }))
    world.time.pass(1000)
    expect(client.receive()).toEqual([])
    fill(connect(), 'u', 1, 1000)
    expect(client.receive()).toHaveLength(1)
  })

  test('stops waiting when a partition gets an error', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    broker.topic('u')
    const client = connect()
    fill(client, 'u', 1, 1000)
    client.send(
      FetchApi,
      11,
      fetchRequest([{ topic: 't' }, { topic: 'u' }], { maxWaitMs: 60_000, minBytes: 1_000_000 }),
    )
    world.time.turn()
    if (replica !== undefined) replica.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
    replica?.notifyWatchers()
    const [answer] = client.receive()
    expect(
      fetchedPartitions(answer?.value as FetchResponse).map(({ errorCode, records }) => [errorCode, records?.length]),
    ).toEqual([
      [ErrorCode.NOT_LEADER_OR_FOLLOWER, 0],
      [0, size],
    ])
  })
})

describe('Fetch with topic ids', () => {
  test('returns UNKNOWN_TOPIC_ID for an unknown id, also when the topic is deleted while it waits', () => {
    const { world, broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    expect(fetch(client, [{ topic: 'nowhere' }], { version: 13 })[0]?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
    expect(fetch(client, [{ topic: 't', partition: 3 }], { version: 13 })[0]?.errorCode).toBe(
      ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    )
    client.send(FetchApi, 13, fetchRequest([{ topic: 't' }], { maxWaitMs: 60_000 }))
    world.time.turn()
    if (replica !== undefined) replica.error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    replica?.notifyWatchers()
    const [answer] = client.receive()
    expect(fetchedPartitions(answer?.value as FetchResponse)[0]?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_ID)
  })

  test('refuses a replica id in the tagged field, without partitions in the response', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const request = { ...fetchRequest([{ topic: 't' }]), replicaState: { replicaId: 1, replicaEpoch: 5 } }
    expect(connect().ask(FetchApi, 17, request)).toMatchObject({
      errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
      responses: [],
    })
  })

  test.each([15, 16, 18])('in version %i returns the current leader from version 16 on', (version) => {
    const { broker, connect } = harness()
    broker.image.addBroker(2)
    broker.image.addTopic('away', [
      { leader: 2, leaderEpoch: 9 },
      { leader: -1, leaderEpoch: 10 },
    ])
    const [fenced] = broker.topic('t')
    if (fenced !== undefined) fenced.leaderEpoch = 6
    const positions = [{ topic: 'away' }, { topic: 'away', partition: 1 }, { topic: 't', epoch: 5 }]
    const answer = connect().ask(FetchApi, version, fetchRequest(positions, { maxWaitMs: 60_000 }))
    const errors = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH]
    expect(fetchedPartitions(answer).map(({ errorCode }) => errorCode)).toEqual(errors)
    const nobody = { leaderId: -1, leaderEpoch: -1 }
    expect(fetchedPartitions(answer).map(({ currentLeader }) => currentLeader)).toEqual(
      version < 16
        ? [nobody, nobody, nobody]
        : [
            { leaderId: 2, leaderEpoch: 9 },
            { leaderId: -1, leaderEpoch: 10 },
            { leaderId: 1, leaderEpoch: 5 },
          ],
    )
    expect(answer.nodeEndpoints.map(({ nodeId }) => nodeId)).toEqual(version < 16 ? [] : [2, 1])
  })
})
