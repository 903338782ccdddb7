import { BatchError, type KafkaError } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { connectTarget } from './target.ts'
import { retryingKafka } from '../../../../node/testing/test/retrying-kafka.ts'

const { connection, client, newName, newTopic } = await connectTarget()
const { admin } = client
const hasAuthorizer = await admin.acls.list().then(
  () => true,
  () => false,
)

/**
 * Awaits a call that must fail with `BatchError`. Returns each item's error code name, or null if the item succeeded.
 */
async function codesOf(batch: Promise<unknown>): Promise<readonly (string | null)[]> {
  const error = (await batch.then(
    () => new Error('it did not fail'),
    (reason: unknown) => reason,
  )) as BatchError
  expect(error).toBeInstanceOf(BatchError)
  return error.outcomes.map((outcome) => (outcome instanceof Error ? (outcome as KafkaError).codeName : null))
}

async function write(topic: string, count: number, partition = 0): Promise<void> {
  const records = Array.from({ length: count }, (_, at) => ({
    topic,
    partition,
    value: 'x',
    timestamp: 1_700_000_000_000 + at * 1_000,
  }))
  await client.producer().sendAll(records)
}

describe('topics', () => {
  it('are created, changed, measured and trimmed', async () => {
    const topic = await newTopic(1, { 'retention.ms': '100000' })
    await expect(admin.createTopic({ name: topic })).rejects.toMatchObject({ codeName: 'TOPIC_ALREADY_EXISTS' })
    await expect(admin.createTopic({ name: 'a b' })).rejects.toMatchObject({ codeName: 'INVALID_TOPIC_EXCEPTION' })
    await expect(admin.createTopic({ name: `${topic}x`, replicationFactor: 99 })).rejects.toMatchObject({
      codeName: 'INVALID_REPLICATION_FACTOR',
    })
    await admin.createTopic({ name: `${topic}x` }, { validateOnly: true })
    await expect(admin.describeTopic(`${topic}x`)).rejects.toMatchObject({ codeName: 'UNKNOWN_TOPIC_OR_PARTITION' })
    await admin.createPartitions(topic, 3)
    expect((await admin.describeTopic(topic)).partitions).toHaveLength(3)
    await expect(admin.createPartitions(topic, 2)).rejects.toMatchObject({ codeName: 'INVALID_PARTITIONS' })
    await admin.alterTopicConfigs(topic, { 'retention.ms': null, 'segment.bytes': '1048576' })
    await expect
      .poll(async () =>
        (await admin.topicConfigs(topic)).filter(({ source }) => source === 'topic').map(({ name }) => name),
      )
      .toEqual(['segment.bytes'])
    await client.producer().sendAll(
      [1_000, 2_000, 3_000].map((timestamp) => ({
        topic,
        partition: 0,
        value: 'x',
        timestamp: 1_700_000_000_000 + timestamp,
      })),
    )
    expect((await admin.offsetsAt(topic, 1_700_000_001_500)).map((found) => found?.offset ?? null)).toEqual([
      1,
      null,
      null,
    ])
    expect(await admin.deleteRecords(topic, 0, 2)).toBe(2)
    expect(await admin.offsets(topic, 0)).toEqual({ earliest: 2, latest: 3 })
    const consumer = client.consumer({ assign: [{ topic, partition: 0, from: { offset: 0 } }], until: 'end' })
    await expect(consumer[Symbol.asyncIterator]().next()).rejects.toMatchObject({ codeName: 'OFFSET_OUT_OF_RANGE' })
  })

  it('are created, described and deleted together, and a refused one does not affect the others', async () => {
    const [one, two, three] = [newName(), newName(), newName()]
    const [broker] = (await admin.describeCluster()).brokers.map(({ id }) => id)
    await admin.createTopics([
      { name: one, partitions: 2 },
      { name: two, assignments: [[broker as number], [broker as number]] },
    ])
    expect(await codesOf(admin.createTopics([{ name: one }, { name: three }]))).toEqual(['TOPIC_ALREADY_EXISTS', null])
    const found = await admin.describeTopics([two, one])
    expect(found.map(({ name, partitions }) => [name, partitions.length])).toEqual([
      [two, 2],
      [one, 2],
    ])
    const topicId = found[0]?.topicId as string
    expect((await admin.describeTopic({ topicId })).name).toBe(two)
    expect(await codesOf(admin.describeTopics([one, `${one}x`]))).toEqual([null, 'UNKNOWN_TOPIC_OR_PARTITION'])
    expect(await codesOf(admin.deleteTopics([one, { topicId }, `${one}x`]))).toEqual([
      null,
      null,
      'UNKNOWN_TOPIC_OR_PARTITION',
    ])
    await expect(admin.describeTopic({ topicId })).rejects.toMatchObject({ codeName: 'UNKNOWN_TOPIC_ID' })
    const { topicId: last } = await admin.describeTopic(three)
    await admin.deleteTopic({ topicId: last })
    expect(await codesOf(admin.describeTopics([three]))).toEqual(['UNKNOWN_TOPIC_OR_PARTITION'])
  })

  it('can get new partitions on chosen brokers, new leaders and new replicas', async () => {
    const topic = await newTopic(1)
    const brokers = (await admin.describeCluster()).brokers.map(({ id }) => id)
    const [first, last] = [brokers[0] as number, brokers.at(-1) as number]
    const { length } = (await admin.describeTopic(topic)).partitions[0]?.replicas ?? []
    const replicas = [last, ...brokers.filter((id) => id !== last)].slice(0, length)
    await admin.createPartitions(topic, 2, { assignments: [replicas] })
    expect((await admin.describeTopic(topic)).partitions[1]?.replicas).toEqual(replicas)
    await admin.reassign(topic, [{ partition: 0, replicas: [first] }])
    await expect.poll(() => admin.reassignments(topic)).toEqual([])
    await expect.poll(async () => (await admin.describeTopic(topic)).partitions[0]?.replicas).toEqual([first])
    const partitions = [0, 1].map((partition) => ({ topic, partition }))
    expect(await admin.electLeaders('preferred', partitions)).toEqual([])
    expect(await codesOf(admin.electLeaders('preferred', [...partitions, { topic, partition: 7 }]))).toEqual([
      null,
      null,
      'UNKNOWN_TOPIC_OR_PARTITION',
    ])
  })
})

describe('records', () => {
  it('are deleted in several partitions, and found by offset spec', async () => {
    const topic = await newTopic(2)
    await write(topic, 5, 0)
    await write(topic, 3, 1)
    const deletions = [
      { topic, partition: 0, before: 2 },
      { topic, partition: 1, before: -1 },
    ]
    expect(await admin.deleteRecordsOf(deletions)).toEqual([2, 3])
    const wrong = { topic, partition: 9, before: 1 }
    const tooFar = { topic, partition: 0, before: 99 }
    expect(await codesOf(admin.deleteRecordsOf([wrong, { topic, partition: 1, before: 3 }]))).toEqual([
      'UNKNOWN_TOPIC_OR_PARTITION',
      null,
    ])
    expect(await codesOf(admin.deleteRecordsOf([tooFar]))).toEqual(['OFFSET_OUT_OF_RANGE'])
    const both = deletions.map(({ partition }) => ({ topic, partition }))
    expect((await admin.partitionOffsets(both, 'max-timestamp'))[0]).toBe(4)
    expect(await admin.partitionOffsets(both, 'earliest')).toEqual([2, 3])
  })

  it('have their producers described', async () => {
    const topic = await newTopic(1)
    expect(await admin.producers(topic, 0)).toEqual([])
    await write(topic, 3)
    expect(await admin.producers(topic, 0)).toMatchObject([
      { producerEpoch: 0, lastSequence: 2, transactionStart: null },
    ])
  })
})

describe('settings', () => {
  it('of topics and brokers are changed together', async () => {
    const topic = await newTopic(1)
    const broker = String((await admin.describeCluster()).brokers[0]?.id)
    const own = async (source: string) =>
      (
        await admin.configs.describe([
          { type: 'topic', name: topic },
          { type: 'broker', name: broker },
        ])
      )
        .flat()
        .filter((entry) => entry.source === source)
        .map(({ name, value }) => `${name}=${value}`)
    const [plain] = await admin.configs.describe([{ type: 'topic', name: topic }], { documentation: false })
    expect(plain?.map(({ name, documentation }) => [name, documentation])).toContainEqual(['segment.ms', null])
    const key = 'log.retention.ms'
    expect(
      await codesOf(
        admin.configs.alter([
          { type: 'topic', name: topic, changes: { 'cleanup.policy': { append: 'compact' }, 'segment.ms': '70000' } },
          { type: 'broker', changes: { [key]: '86400000' } },
          { type: 'topic', name: `${topic}x`, changes: { 'segment.ms': '70000' } },
        ]),
      ),
    ).toEqual([null, null, 'UNKNOWN_TOPIC_OR_PARTITION'])
    await expect
      .poll(() => own('topic'))
      .toEqual(expect.arrayContaining(['cleanup.policy=delete,compact', 'segment.ms=70000']))
    await expect.poll(() => own('dynamic-default')).toContain(`${key}=86400000`)
    expect(await admin.configs.resources(['topic'])).toContainEqual({ type: 'topic', name: topic })
    await admin.configs.alter([
      { type: 'topic', name: topic, changes: { 'cleanup.policy': { subtract: 'compact' } } },
      { type: 'broker', changes: { [key]: null } },
    ])
    await expect.poll(() => own('dynamic-default')).not.toContain(`${key}=86400000`)
    await expect.poll(() => own('topic')).toContain('cleanup.policy=delete')
  })
})

describe('groups', () => {
  it('have a lag in each partition and in total, and are reset', async () => {
    const [topic, group] = [await newTopic(2), newName()]
    await expect(admin.groups.lag(group)).rejects.toMatchObject({ codeName: 'GROUP_ID_NOT_FOUND' })
    await write(topic, 5, 0)
    await write(topic, 3, 1)
    await admin.groups.alterOffsets(group, [
      { topic, partition: 0, offset: 1 },
      { topic, partition: 1, offset: 3 },
    ])
    const lag = await admin.groups.lag(group)
    expect(lag.total).toBe(4)
    expect(lag.partitions.map(({ offset, end, lag: own, member }) => [offset, end, own, member])).toEqual([
      [1, 5, 4, null],
      [3, 3, 0, null],
    ])
    expect(await admin.groups.resetOffsets(group, { to: 'earliest' })).toHaveLength(2)
    expect((await admin.groups.lag(group)).total).toBe(8)
    const middle = { to: { timestamp: 1_700_000_002_500 }, topics: [topic] }
    expect((await admin.groups.resetOffsets(group, middle)).map(({ offset }) => offset)).toEqual([3, 3])
    await admin.groups.resetOffsets(group, { to: 'latest' })
    expect((await admin.groups.lag(group)).total).toBe(0)
    const listed = async (states: readonly string[]) =>
      (await admin.groups.list({ states, types: ['classic'] })).some(({ groupId }) => groupId === group)
    expect(await listed(['Empty'])).toBe(true)
    expect(await listed(['Stable'])).toBe(false)
    expect(await codesOf(admin.groups.deleteAll([group, `${group}x`]))).toEqual([null, 'GROUP_ID_NOT_FOUND'])
  })

  it('lose the members that an administrator removes', async () => {
    const [topic, group] = [await newTopic(1), newName()]
    const consumer = client.consumer({ group, topics: [topic], protocol: 'classic', instanceId: 'one' })
    const running = consumer.run({}, () => undefined)
    await expect
      .poll(async () => (await admin.groups.lag(group).catch(() => null))?.partitions[0]?.member?.instanceId, {
        timeout: 20_000,
      })
      .toBe('one')
    expect(await codesOf(admin.groups.removeMembers(group, [{ instanceId: 'two' }]))).toEqual(['UNKNOWN_MEMBER_ID'])
    const joined = (await admin.groups.describe([group]))[0]?.members[0]?.memberId
    await admin.groups.removeMembers(group)
    await expect
      .poll(async () => (await admin.groups.describe([group]))[0]?.members.map(({ memberId }) => memberId))
      .not.toContain(joined)
    await consumer.close()
    await running.catch(() => undefined)
  })
})

describe('the cluster', () => {
  it('has a quorum, features, and log directories with replicas', async () => {
    const topic = await newTopic(1)
    const { brokers } = await admin.describeCluster({ includeFenced: true })
    expect(brokers.every(({ fenced }) => !fenced)).toBe(true)
    const quorum = await admin.quorum.describe()
    expect(quorum.voters.map(({ id }) => id)).toContain(quorum.leaderId)
    const features = await admin.features.describe()
    expect(features).toContainEqual({ name: 'group.version', level: 1, supported: { min: expect.any(Number), max: 1 } })
    await expect(admin.features.update({ 'group.version': 99 })).rejects.toMatchObject({
      codeName: 'INVALID_UPDATE_VERSION',
    })
    const dirs = await admin.logDirs.describe()
    expect(new Set(dirs.map(({ broker }) => broker)).size).toBe(brokers.length)
    const holding = dirs.find(({ replicas }) => replicas.some((replica) => replica.topic === topic))
    expect(holding).toMatchObject({ error: null })
    const { broker, path } = holding as NonNullable<typeof holding>
    const [named] = await admin.logDirs.describe([broker], { partitions: [{ topic, partition: 0 }] })
    expect(named?.replicas).toMatchObject([{ topic, partition: 0 }])
    expect(await admin.logDirs.describe([broker], { partitions: [] })).toMatchObject([{ path, replicas: [] }])
    await admin.logDirs.move([{ topic, partition: 0, broker, path }])
    expect(await codesOf(admin.logDirs.move([{ topic, partition: 0, broker, path: '/nowhere' }]))).toEqual([
      'LOG_DIR_NOT_FOUND',
    ])
    await expect(admin.unregisterBroker(4_711)).rejects.toMatchObject({ codeName: 'BROKER_ID_NOT_REGISTERED' })
  })

  const acl = { resourceType: 'topic', resourceName: newName(), principal: 'User:ann', operation: 'read' } as const

  it.skipIf(hasAuthorizer)('says that it has no authorizer for ACLs', async () => {
    const refusal = { codeName: 'SECURITY_DISABLED', fix: expect.stringContaining('authorizer') }
    await expect(admin.acls.list()).rejects.toMatchObject(refusal)
    expect(await codesOf(admin.acls.create([acl]))).toEqual(['SECURITY_DISABLED'])
  })

  it.runIf(hasAuthorizer)('creates, lists and deletes ACLs', async () => {
    await admin.acls.create([acl, { ...acl, operation: 'write', patternType: 'prefixed', permission: 'deny' }])
    const whole = { ...acl, patternType: 'literal', host: '*', permission: 'allow' }
    const filter = { resourceType: 'topic', resourceName: acl.resourceName } as const
    await expect.poll(() => admin.acls.list(filter)).toHaveLength(2)
    expect(await admin.acls.list({ ...filter, operation: 'read' })).toEqual([whole])
    expect(
      (
        await admin.acls.delete([
          { ...filter, permission: 'deny' },
          { ...filter, operation: 'read' },
        ])
      ).flat(),
    ).toHaveLength(2)
    await expect.poll(() => admin.acls.list(filter)).toEqual([])
  })

  const entity = { user: newName(), clientId: null }
  const change = { entity, quotas: { producer_byte_rate: 1_000_000, consumer_byte_rate: null } }
  const credential = { user: newName(), mechanism: 'SCRAM-SHA-512', password: 'secret' } as const

  it('manages client quotas', async () => {
    await admin.quotas.alter([change])
    const quotas = { producer_byte_rate: 1_000_000 }
    await expect.poll(() => admin.quotas.list({ user: entity.user })).toEqual([{ entity, quotas }])
    expect(await admin.quotas.list({ user: entity.user, clientId: { any: true }, strict: true })).toHaveLength(1)
    expect(await admin.quotas.list({ user: entity.user, strict: true })).toEqual([])
    expect(
      await codesOf(
        admin.quotas.alter([
          { entity, quotas: { speed: 1 } },
          { entity: { ip: '::1' }, quotas: {} },
        ]),
      ),
    ).toEqual(['INVALID_REQUEST', null])
    await admin.quotas.alter([{ entity, quotas: { producer_byte_rate: null } }])
    await expect.poll(() => admin.quotas.list({ user: entity.user })).toEqual([])
  })

  it('stores SCRAM passwords', async () => {
    await admin.scram.set([credential])
    const { user } = credential
    const stored = { user, credentials: [{ mechanism: 'SCRAM-SHA-512', iterations: 4_096 }] }
    await expect.poll(() => admin.scram.list()).toContainEqual(stored)
    expect(await codesOf(admin.scram.describe([user, `${user}x`]))).toEqual([null, 'RESOURCE_NOT_FOUND'])
    await admin.scram.delete([credential])
    expect(await codesOf(admin.scram.delete([credential]))).toEqual(['RESOURCE_NOT_FOUND'])
  })

  it('lists transactions', async () => {
    // Filter by age, because other test files have open transactions in the same cluster.
    expect(await admin.transactions.list({ states: ['Ongoing'], openForMs: 3_600_000 })).toEqual([])
    expect(await codesOf(admin.transactions.describe([newName()]))).toEqual(['TRANSACTIONAL_ID_NOT_FOUND'])
  })

  it('finds transactions that were left open, and ends them', async () => {
    const [topic, id] = [await newTopic(1), newName()]
    const kafka = retryingKafka({ ...connection, connection })
    const producer = kafka.producer({ transactionalId: id, idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: 'x' }] })
    const partitions = [{ topic, partition: 0 }]
    expect(await admin.transactions.describe([id])).toMatchObject([{ state: 'Ongoing', partitions }])
    const open = await admin.transactions.openIn(partitions)
    expect(open).toMatchObject([{ topic, partition: 0, transactionalId: id, firstOffset: 0 }])
    await admin.transactions.abort(open)
    expect(await admin.transactions.openIn(partitions)).toEqual([])
    await admin.transactions.fenceProducers([id])
    await expect(transaction.commit()).rejects.toBeInstanceOf(Error)
    await producer.disconnect()
  })
})
