import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  ApiVersionsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DeleteRecordsApi,
  DeleteTopicsApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  IncrementalAlterConfigsApi,
  ListOffsetsApi,
  MetadataApi,
  type MetadataRequest,
} from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { KafkaError } from '../../src/index.ts'
import { type Asked, FakeCluster } from '../fake-cluster.ts'
import { failureOf, within } from '../promises.ts'

const TOPIC = 'orders'

function created(errorCode: number, errorMessage: string | null = null): never {
  return {
    throttleTimeMs: 0,
    topics: [
      {
        name: TOPIC,
        topicId: ZERO_UUID,
        errorCode,
        errorMessage,
        topicConfigErrorCode: 0,
        numPartitions: 1,
        replicationFactor: 1,
        configs: [],
      },
    ],
  } as never
}

describe('the admin', () => {
  it('creates a topic and waits until every broker knows it', async () => {
    await using cluster = await FakeCluster.start(3)
    cluster.script(CreateTopicsApi, ({ request }) => {
      expect(request.topics[0]).toMatchObject({ name: TOPIC, numPartitions: 2, replicationFactor: -1 })
      expect(request.validateOnly).toBe(false)
      setTimeout(() => cluster.topic(TOPIC, 2), 120)
      return created(0)
    })
    const { admin } = cluster.client()
    await admin.createTopic({ name: TOPIC, partitions: 2 })
    expect((await admin.describeTopic(TOPIC)).partitions).toHaveLength(2)
  })

  it('changes nothing with validateOnly', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(CreateTopicsApi, ({ request }) => {
      expect(request.validateOnly).toBe(true)
      return created(0)
    })
    await cluster.client().admin.createTopic({ name: TOPIC }, { validateOnly: true })
    expect(cluster.topics.size).toBe(0)
  })

  it('reports why a topic is refused, and what to do', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(CreateTopicsApi, () => created(ErrorCode.INVALID_REPLICATION_FACTOR, 'there is 1 broker'))
    const error = await failureOf(cluster.client().admin.createTopic({ name: TOPIC, replicationFactor: 3 }))
    expect(error).toBeInstanceOf(KafkaError)
    expect(error.codeName).toBe('INVALID_REPLICATION_FACTOR')
    expect(error.message).toBe('topic orders: there is 1 broker')
    expect(error.fix).toContain('at most as many replicas as there are brokers')
    expect(cluster.count(CreateTopicsApi)).toBe(1)
  })

  it('succeeds if the answer to a creation was lost and the retry finds the topic', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(CreateTopicsApi, () => {
      cluster.topic(TOPIC)
      return 'close'
    })
    cluster.script(CreateTopicsApi, () => created(ErrorCode.TOPIC_ALREADY_EXISTS))
    await cluster.client().admin.createTopic({ name: TOPIC })
    cluster.script(CreateTopicsApi, () => created(ErrorCode.TOPIC_ALREADY_EXISTS))
    const error = await failureOf(cluster.client().admin.createTopic({ name: TOPIC }))
    expect(error.codeName).toBe('TOPIC_ALREADY_EXISTS')
  })

  it('does not report the creation of a topic that exists, when the first request could not be sent', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client()
    await admin.listTopics()
    cluster.script(ApiVersionsApi, () => 'close')
    cluster.script(CreateTopicsApi, () => created(ErrorCode.TOPIC_ALREADY_EXISTS))
    expect((await failureOf(admin.createTopic({ name: TOPIC }))).codeName).toBe('TOPIC_ALREADY_EXISTS')
  })

  it('looks up the controller again when it has changed', async () => {
    await using cluster = await FakeCluster.start(2)
    const { admin } = cluster.client()
    await admin.listTopics()
    cluster.script(CreateTopicsApi, () => {
      cluster.controller = 2
      return created(ErrorCode.NOT_CONTROLLER)
    })
    cluster.script(CreateTopicsApi, ({ broker }) => {
      expect(broker).toBe(2)
      cluster.hidden.add(2)
      cluster.controller = 1
      return 'close'
    })
    cluster.script(CreateTopicsApi, ({ broker }) => {
      expect(broker).toBe(1)
      cluster.topic(TOPIC)
      return created(0)
    })
    await admin.createTopic({ name: TOPIC })
    expect(cluster.count(CreateTopicsApi)).toBe(3)
  })

  it("lets a client use a partition that was added after it cached the topic's metadata", async () => {
    await using cluster = await FakeCluster.start()
    const { partitions } = cluster.topic(TOPIC)
    const grow = () => partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
    const client = cluster.client()
    const producer = client.producer()
    await producer.send({ topic: TOPIC, value: 'before' })
    grow()
    await producer.send({ topic: TOPIC, partition: 1, value: 'after' })
    grow()
    expect(await client.admin.offsets(TOPIC, 2)).toEqual({ earliest: 0, latest: 0 })
    grow()
    const consumer = client.consumer({ assign: [{ topic: TOPIC, partition: 3 }], until: 'end' })
    for await (const _ of consumer) expect.unreachable()
    expect(cluster.values(TOPIC, 1)).toEqual(['after'])
    grow()
    expect(await client.admin.offsetsAt(TOPIC, 0)).toHaveLength(5)
    grow()
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 5, lowWatermark: 0, errorCode: 0 }] }]
    cluster.script(DeleteRecordsApi, () => ({ throttleTimeMs: 0, topics }))
    expect(await client.admin.deleteRecords(TOPIC, 5, 0)).toBe(0)
  })

  it('deletes a topic, and fails if it does not exist', async () => {
    await using cluster = await FakeCluster.start()
    const answer = (errorCode: number) => ({
      throttleTimeMs: 0,
      responses: [{ name: TOPIC, topicId: ZERO_UUID, errorCode, errorMessage: null }],
    })
    cluster.script(DeleteTopicsApi, () => answer(0))
    cluster.script(DeleteTopicsApi, () => answer(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    const { admin } = cluster.client()
    await admin.deleteTopic(TOPIC)
    const failure = await within(500, failureOf(admin.deleteTopic(TOPIC)))
    expect(failure.message).toBe('topic orders: the topic does not exist')
    cluster.script(DeleteTopicsApi, () => 'close')
    cluster.script(DeleteTopicsApi, () => answer(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    await admin.deleteTopic(TOPIC)
  })

  it('does not delete a recreated topic when it retries after a lost response', async () => {
    await using cluster = await FakeCluster.start()
    const { topicId } = cluster.topic(TOPIC)
    cluster.script(DeleteTopicsApi, () => {
      cluster.topic(TOPIC)
      return 'close'
    })
    cluster.script(DeleteTopicsApi, ({ request: { topics } }) => {
      expect(topics).toEqual([{ name: null, topicId }])
      const gone = { name: null, topicId, errorCode: ErrorCode.UNKNOWN_TOPIC_ID, errorMessage: null }
      return { throttleTimeMs: 0, responses: [gone] }
    })
    await cluster.client().admin.deleteTopic(TOPIC)
    expect(cluster.count(DeleteTopicsApi)).toBe(2)
  })

  it('deletes the current topic after a lost response, although a broker still reports its predecessor', async () => {
    await using cluster = await FakeCluster.start(2)
    const { topicId: before } = cluster.topic(TOPIC)
    const { topicId } = cluster.topic(TOPIC)
    let isBehind = true
    const lateBroker = ({ request, broker }: Asked<MetadataRequest>) => {
      const answer = cluster.metadata(request)
      if (broker === 2 || !isBehind || answer.topics.length === 0) return answer
      isBehind = false
      return { ...answer, topics: answer.topics.map((topic) => ({ ...topic, topicId: before })) }
    }
    cluster.script(MetadataApi, lateBroker, Number.POSITIVE_INFINITY)
    cluster.script(DeleteTopicsApi, () => 'close')
    cluster.script(DeleteTopicsApi, ({ request: { topics } }) => {
      expect(topics).toEqual([{ name: null, topicId }])
      return { throttleTimeMs: 0, responses: [{ name: TOPIC, topicId, errorCode: 0, errorMessage: null }] }
    })
    await cluster.client().admin.deleteTopic(TOPIC)
    expect(cluster.count(DeleteTopicsApi)).toBe(2)
  })

  it('does not delete a topic that was unknown when the first request was sent', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(DeleteTopicsApi, () => {
      cluster.topic(TOPIC)
      return 'close'
    })
    await cluster.client({ retryTimeoutMs: 1_000 }).admin.deleteTopic(TOPIC)
    expect(cluster.count(DeleteTopicsApi)).toBe(1)
  })

  it('reports added partitions as a success after a lost response, although a broker does not know them yet', async () => {
    await using cluster = await FakeCluster.start()
    const { partitions } = cluster.topic(TOPIC)
    cluster.script(CreatePartitionsApi, () => {
      partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
      cluster.alterTopics((topic) => ({ partitions: topic.partitions.slice(0, 1) }), 2)
      return 'close'
    })
    const refused = { name: TOPIC, errorCode: ErrorCode.INVALID_PARTITIONS, errorMessage: null }
    cluster.script(CreatePartitionsApi, () => ({ throttleTimeMs: 0, results: [refused] }))
    await expect(cluster.client().admin.createPartitions(TOPIC, 2)).resolves.toBeUndefined()
  })

  it('adds partitions even if the response was lost', async () => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC)
    const answer = (errorCode: number) => ({
      throttleTimeMs: 0,
      results: [{ name: TOPIC, errorCode, errorMessage: null }],
    })
    cluster.script(CreatePartitionsApi, () => {
      topic.partitions.push({ leader: 1, epoch: 0, start: 0, batches: [] })
      return 'close'
    })
    cluster.script(CreatePartitionsApi, () => answer(ErrorCode.INVALID_PARTITIONS), 2)
    const { admin } = cluster.client()
    await admin.createPartitions(TOPIC, 2)
    expect((await failureOf(admin.createPartitions(TOPIC, 2))).codeName).toBe('INVALID_PARTITIONS')
  })

  it('reads and changes settings', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(DescribeConfigsApi, () => 'close')
    cluster.script(
      DescribeConfigsApi,
      () => ({
        throttleTimeMs: 0,
        results: [
          {
            errorCode: 0,
            errorMessage: null,
            resourceType: 2,
            resourceName: TOPIC,
            configs: [
              {
                name: 'retention.ms',
                value: '1000',
                readOnly: false,
                configSource: 1,
                isSensitive: false,
                synonyms: [{ name: 'log.retention.hours', value: '168', source: 5 }],
                configType: 5,
                documentation: 'How long.',
              },
            ],
          },
        ],
      }),
      2,
    )
    const { admin } = cluster.client()
    expect(await admin.topicConfigs(TOPIC)).toEqual([
      { name: 'retention.ms', value: '1000', source: 'topic', readOnly: false, documentation: 'How long.' },
    ])
    expect(await admin.configs.describe([{ type: 'topic', name: TOPIC }], { synonyms: true })).toMatchObject([
      [{ name: 'retention.ms', synonyms: [{ name: 'log.retention.hours', value: '168', source: 'default' }] }],
    ])
    cluster.script(IncrementalAlterConfigsApi, ({ request }) => {
      expect(request.resources[0]?.configs).toEqual([
        { name: 'retention.ms', configOperation: 0, value: '5' },
        { name: 'cleanup.policy', configOperation: 1, value: null },
      ])
      return {
        throttleTimeMs: 0,
        responses: [{ errorCode: ErrorCode.INVALID_CONFIG, errorMessage: 'no', resourceType: 2, resourceName: TOPIC }],
      }
    })
    const error = await failureOf(admin.alterTopicConfigs(TOPIC, { 'retention.ms': '5', 'cleanup.policy': null }))
    expect(error.codeName).toBe('INVALID_CONFIG')
  })

  it('finds offsets by time in every partition, and null if there is none', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3, 2)
    const batch = (timestamp: number): Uint8Array => encodeBatch([{ timestamp, key: null, value: null }])
    for (const time of [1_000, 2_000, 3_000]) cluster.append(TOPIC, 0, batch(time))
    cluster.append(TOPIC, 2, batch(500))
    const { admin } = cluster.client()
    expect((await admin.offsetsAt(TOPIC, 1_500)).map((found) => found?.offset ?? null)).toEqual([1, null, null])
    expect(await admin.offsets(TOPIC, 0)).toEqual({ earliest: 0, latest: 3 })
    cluster.time.hurry()
    expect((await failureOf(admin.offsets(TOPIC, 7))).message).toContain('partitions 0 to 2')
    expect((await failureOf(admin.offsetsAt('nowhere', 5))).message).toContain('the topic does not exist')
    expect((await failureOf(admin.offsetsAt(TOPIC, Number.NaN))).message).toContain(
      'timestamp must be an integer of at least 0, not NaN',
    )
  })

  it('repeats the request only for offsets that are not available yet', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const counts: number[] = []
    const answer = (index: number, errorCode: number) => ({
      partitionIndex: index,
      errorCode,
      timestamp: -1,
      offset: errorCode === 0 ? 40 + index : -1,
      leaderEpoch: 0,
    })
    cluster.script(
      ListOffsetsApi,
      ({ request }) => {
        const requested = request.topics[0]?.partitions ?? []
        counts.push(requested.length)
        const code = counts.length < 3 ? ErrorCode.OFFSET_NOT_AVAILABLE : 0
        const partitions = requested.map(({ partitionIndex }) =>
          answer(partitionIndex, partitionIndex === 1 ? code : 0),
        )
        return { throttleTimeMs: 0, topics: [{ name: TOPIC, partitions }] }
      },
      10,
    )
    expect((await cluster.client().admin.offsetsAt(TOPIC, 5)).map((found) => found?.offset)).toEqual([40, 41])
    expect(counts).toEqual([2, 1, 1])
  })

  it('deletes records up to an offset, at the leader', async () => {
    await using cluster = await FakeCluster.start(2)
    const topic = cluster.topic(TOPIC)
    const { admin } = cluster.client()
    await admin.describeTopic(TOPIC)
    const answer = (errorCode: number) => ({
      throttleTimeMs: 0,
      topics: [{ name: TOPIC, partitions: [{ partitionIndex: 0, lowWatermark: 5, errorCode }] }],
    })
    cluster.script(DeleteRecordsApi, () => {
      Object.assign(topic.partitions[0] as object, { leader: 2, epoch: 1 })
      return answer(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    })
    cluster.script(DeleteRecordsApi, ({ broker }) => answer(broker === 2 ? 0 : -1))
    expect(await admin.deleteRecords(TOPIC, 0, 5)).toBe(5)
  })

  it('lists topics by name and describes the cluster', async () => {
    await using cluster = await FakeCluster.start(2)
    const { admin } = cluster.client()
    expect(await admin.listTopics()).toEqual([])
    for (const name of ['b', 'a', 'c']) cluster.topic(name)
    expect((await admin.listTopics()).map(({ name }) => name)).toEqual(['a', 'b', 'c'])
    expect((await failureOf(admin.describeTopic('nowhere'))).message).toContain('the topic does not exist')
    cluster.script(DescribeClusterApi, () => ({
      throttleTimeMs: 0,
      errorCode: 0,
      errorMessage: null,
      endpointType: 1,
      clusterId: 'fake',
      controllerId: 1,
      brokers: [
        { brokerId: 2, host: 'b', port: 2, rack: null, isFenced: false },
        { brokerId: 1, host: 'a', port: 1, rack: 'r', isFenced: false },
      ],
      clusterAuthorizedOperations: 0,
    }))
    expect((await admin.describeCluster()).brokers.map(({ id }) => id)).toEqual([1, 2])
  })

  it('describes a topic although another one has an error', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.alterTopics(() => ({ errorCode: ErrorCode.LEADER_NOT_AVAILABLE }))
    expect((await cluster.client().admin.describeTopic(TOPIC)).name).toBe(TOPIC)
  })
})
