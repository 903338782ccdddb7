import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  AlterUserScramCredentialsApi,
  type Api,
  APIS,
  ApiVersionsApi,
  AddRaftVoterApi,
  CreateAclsApi,
  CreateTopicsApi,
  DeleteAclsApi,
  DeleteGroupsApi,
  DeleteRecordsApi,
  DeleteTopicsApi,
  DescribeLogDirsApi,
  DescribeUserScramCredentialsApi,
  ElectLeadersApi,
  FindCoordinatorApi,
  IncrementalAlterConfigsApi,
  MetadataApi,
} from '@millrace/protocol'
import { pbkdf2Sync } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { BatchError, type CallOptions, type Client, type KafkaError, TimeoutError } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { failureOf, within } from '../promises.ts'

const ALWAYS = 1_000

function created(codes: Readonly<Record<string, number>>): never {
  const topics = Object.entries(codes).map(([name, errorCode]) => ({
    name,
    topicId: ZERO_UUID,
    errorCode,
    errorMessage: null,
    topicConfigErrorCode: 0,
    numPartitions: 1,
    replicationFactor: 1,
    configs: [],
  }))
  return { throttleTimeMs: 0, topics } as never
}

async function batchError(batch: Promise<unknown>): Promise<BatchError> {
  const error = await batch.then(
    () => null,
    (reason: unknown) => reason,
  )
  expect(error).toBeInstanceOf(BatchError)
  return error as BatchError
}

function codes({ outcomes }: BatchError): readonly (string | null)[] {
  return outcomes.map((outcome) => (outcome instanceof Error ? (outcome as KafkaError).codeName : null))
}

describe('a call with several items', () => {
  it('retries the items with temporary errors, and returns a result for each item', async () => {
    await using cluster = await FakeCluster.start()
    const requested: string[][] = []
    const answers = [{ a: 0, b: ErrorCode.NOT_CONTROLLER, c: ErrorCode.INVALID_CONFIG }, { b: 0 }]
    cluster.script(
      CreateTopicsApi,
      ({ request }) => {
        requested.push(request.topics.map(({ name }) => name))
        return created(answers[requested.length - 1] ?? {})
      },
      2,
    )
    for (const name of ['a', 'b']) cluster.topic(name)
    const error = await batchError(cluster.client().admin.createTopics([{ name: 'a' }, { name: 'b' }, { name: 'c' }]))
    expect(requested).toEqual([['a', 'b', 'c'], ['b']])
    expect(codes(error)).toEqual([null, null, 'INVALID_CONFIG'])
    expect(error.message).toBe('1 of 3 topics failed; first error: topic c: invalid config')
    expect(error.fix).toContain('Correct the setting')
  })

  it('succeeds if its response was lost and the retry finds the changes applied', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(CreateTopicsApi, () => {
      cluster.topic('a')
      return 'close'
    })
    cluster.script(CreateTopicsApi, () => created({ a: ErrorCode.TOPIC_ALREADY_EXISTS, b: 0 }))
    cluster.topic('b')
    await cluster.client().admin.createTopics([{ name: 'a' }, { name: 'b' }])
    expect(cluster.count(CreateTopicsApi)).toBe(2)
  })

  it.each([
    ['nothing was to be changed', { name: 'a' }, { validateOnly: true }],
    ['the topic that exists is another one', { name: 'a', partitions: 12 }, {}],
  ])('does not take a lost answer for a success if %s', async (_why, topic, options) => {
    await using cluster = await FakeCluster.with('a')
    cluster.script(CreateTopicsApi, () => 'close')
    cluster.script(CreateTopicsApi, () => created({ a: ErrorCode.TOPIC_ALREADY_EXISTS }))
    const error = await batchError(cluster.client().admin.createTopics([topic], options))
    expect(codes(error)).toEqual(['TOPIC_ALREADY_EXISTS'])
  })

  it('reports the final error, not an earlier temporary one', async () => {
    await using cluster = await FakeCluster.with('a')
    const partitionResult = [{ partitionId: 0, errorCode: ErrorCode.NOT_CONTROLLER, errorMessage: null }]
    const answer = { throttleTimeMs: 0, errorCode: 0, replicaElectionResults: [{ topic: 'a', partitionResult }] }
    cluster.script(ElectLeadersApi, () => answer)
    cluster.script(ElectLeadersApi, () => ({ ...answer, errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }))
    const electing = cluster.client().admin.electLeaders('preferred', [{ topic: 'a', partition: 0 }])
    expect(codes(await batchError(electing))).toEqual(['CLUSTER_AUTHORIZATION_FAILED'])
  })

  it('deletes no records of a recreated topic after a lost response', async () => {
    await using cluster = await FakeCluster.with('a')
    const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, lowWatermark: 1, errorCode: 0 }] }]
    cluster.script(DeleteRecordsApi, () => (cluster.topic('a'), 'close'))
    cluster.script(DeleteRecordsApi, () => ({ throttleTimeMs: 0, topics }))
    const error = await batchError(cluster.client().admin.deleteRecordsOf([{ topic: 'a', partition: 0, before: -1 }]))
    expect(codes(error)).toEqual(['UNKNOWN_TOPIC_ID'])
    expect(cluster.count(DeleteRecordsApi)).toBe(1)
  })

  it('returns the results of responsive brokers when another broker does not respond', async () => {
    await using cluster = await FakeCluster.start(2)
    cluster.script(
      DescribeLogDirsApi,
      ({ broker }) => (broker === 2 ? 'close' : { throttleTimeMs: 0, errorCode: 0, results: [] }),
      ALWAYS,
    )
    const { outcomes } = await batchError(cluster.client({ retryTimeoutMs: 200 }).admin.logDirs.describe())
    expect(outcomes[0]).toEqual([])
    expect(outcomes[1]).toMatchObject({ retriable: true })
  })

  it('sends nothing for an empty list', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client()
    await admin.createTopics([])
    expect(await admin.describeTopics([])).toEqual([])
    expect(await admin.deleteRecordsOf([])).toEqual([])
    expect(cluster.seen).toEqual([])
  })
})

/**
 * A test case for an admin call that sends two requests: `request` looks something up, and `change` then modifies it.
 */
type LimitedCall = readonly [
  what: string,
  request: Api,
  change: Api,
  begin: (admin: Client['admin'], limits: CallOptions) => Promise<unknown>,
]

describe('the signal and timeout of a call', () => {
  it('end the call on abort, with the reason as cause and without another attempt', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client()
    const controller = new AbortController()
    cluster.script(DeleteTopicsApi, () => {
      controller.abort(new Error('enough'))
      return 'silence'
    })
    const aborted = { name: 'AbortError', cause: new Error('enough') }
    await expect(admin.deleteTopic('a', { signal: controller.signal })).rejects.toMatchObject(aborted)
    await expect(admin.listTopics({ signal: controller.signal })).rejects.toMatchObject(aborted)
    expect(cluster.count(DeleteTopicsApi)).toBe(1)
  })

  it.each([
    ['deletes a topic', MetadataApi, DeleteTopicsApi, (admin, limits) => admin.deleteTopic('orders', limits)],
    ['creates a topic', MetadataApi, CreateTopicsApi, (admin, limits) => admin.createTopic({ name: 'a' }, limits)],
    ['deletes records', MetadataApi, DeleteRecordsApi, (admin, limits) => admin.deleteRecords('orders', 0, 0, limits)],
    ['deletes a group', FindCoordinatorApi, DeleteGroupsApi, (admin, limits) => admin.groups.delete('b', limits)],
  ] as readonly LimitedCall[])(
    'end a call that %s, so that it changes nothing later',
    async (_what, request, change, begin) => {
      await using cluster = await FakeCluster.with('orders')
      const { admin } = cluster.client()
      const ended = Promise.withResolvers<void>()
      cluster.script(request, () => ended.promise.then(() => 'pass' as const))
      cluster.coordinateGroups()
      await expect(begin(admin, { timeoutMs: 50 })).rejects.toBeInstanceOf(TimeoutError)
      ended.resolve()
      // Make two round trips, so that any request triggered by the late response has arrived.
      for (const _ of [1, 2]) await admin.describeTopic('orders')
      expect(cluster.count(change)).toBe(0)
    },
  )

  it('end a search for standbys with an error instead of a partial list', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client()
    cluster.script(MetadataApi, () => 'silence', ALWAYS)
    await expect(admin.health.standbys([1], { timeoutMs: 20 })).rejects.toBeInstanceOf(TimeoutError)
  })

  it('end a call that is still looking up its partitions or a broker', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client()
    cluster.script(MetadataApi, () => 'silence', ALWAYS)
    const limits = { timeoutMs: 20 }
    for (const call of [() => admin.electLeaders('preferred', undefined, limits), () => admin.scram.import([], limits)])
      await expect(within<unknown>(2_000, call())).rejects.toBeInstanceOf(TimeoutError)
  })

  it('time out the call without closing the connection', async () => {
    await using cluster = await FakeCluster.start()
    const { admin } = cluster.client({ requestTimeoutMs: 60_000, retryTimeoutMs: 60_000 })
    cluster.script(MetadataApi, () => 'silence')
    const late = await within(
      2_000,
      admin.describeTopic('a', { timeoutMs: 50 }).catch((error: unknown) => error),
    )
    expect(late).toBeInstanceOf(TimeoutError)
    expect((late as Error).message).toContain('50 ms (timeoutMs)')
    expect(cluster.connections).toBe(1)
  })
})

describe('the admin', () => {
  it('sends broker settings to that broker, and other settings to the controller', async () => {
    await using cluster = await FakeCluster.start(2)
    const requested: string[] = []
    cluster.script(
      IncrementalAlterConfigsApi,
      ({ request, broker }) => {
        for (const { resourceName } of request.resources) requested.push(`${resourceName} at ${broker}`)
        const responses = request.resources.map((resource) => ({ ...resource, errorCode: 0, errorMessage: null }))
        return { throttleTimeMs: 0, responses }
      },
      2,
    )
    await cluster.client().admin.configs.alter([
      { type: 'broker', name: '2', changes: { a: '1' } },
      { type: 'topic', name: 'orders', changes: { a: { append: '1' } } },
      { type: 'broker', changes: { a: null } },
    ])
    expect(requested.toSorted()).toEqual([' at 1', '2 at 2', 'orders at 1'])
  })

  it('does not wait for a preferred leader that is not running', async () => {
    await using cluster = await FakeCluster.start()
    const results = [ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, ErrorCode.ELECTION_NOT_NEEDED, 0]
    const partitionResult = results.map((errorCode, partitionId) => ({ partitionId, errorCode, errorMessage: null }))
    cluster.script(ElectLeadersApi, () => ({
      throttleTimeMs: 0,
      errorCode: 0,
      replicaElectionResults: [{ topic: 'orders', partitionResult }],
    }))
    const partitions = results.map((_, partition) => ({ topic: 'orders', partition }))
    const { outcomes } = await batchError(cluster.client().admin.electLeaders('preferred', partitions))
    expect(outcomes).toEqual([expect.any(Error), false, true])
  })

  it('rejects an unknown option if ignoring it would widen or reverse the change', async () => {
    await using cluster = await FakeCluster.start()
    const { acls, groups } = cluster.client({ retryTimeoutMs: 0 }).admin
    for (const api of [CreateAclsApi, DeleteAclsApi, FindCoordinatorApi] as Api[]) cluster.script(api, () => 'close')
    const acl = { resourceType: 'topic', resourceName: 'a', principal: 'User:ann', operation: 'read' }
    const calls = [
      acls.delete([{ user: 'ann' } as never]),
      acls.create([{ ...acl, permissionType: 'deny' } as never]),
      groups.resetOffsets('billing', { to: 'latest', topic: 'a' } as never),
    ]
    expect(await Promise.all(calls.map(failureOf))).toMatchObject(calls.map(() => ({ code: 'CONFIG_INVALID' })))
    expect(cluster.seen).toEqual([])
  })

  const noUsers = () => ({ throttleTimeMs: 0, errorCode: 0, errorMessage: null, results: [] })

  it('changes one mechanism at a time if the cluster rejects two changes of a user, as Apache Kafka does', async () => {
    await using cluster = await FakeCluster.start()
    const requests: number[][] = []
    cluster.script(DescribeUserScramCredentialsApi, noUsers)
    cluster.script(
      AlterUserScramCredentialsApi,
      ({ request: { upsertions } }) => {
        requests.push(upsertions.map(({ mechanism }) => mechanism))
        const errorCode = upsertions.length > 1 ? ErrorCode.DUPLICATE_RESOURCE : ErrorCode.NONE
        return { throttleTimeMs: 0, results: [{ user: 'ann', errorCode, errorMessage: null }] }
      },
      ALWAYS,
    )
    const mechanisms = ['SCRAM-SHA-512', 'SCRAM-SHA-256'] as const
    await cluster.client().admin.scram.set(mechanisms.map((mechanism) => ({ user: 'ann', mechanism, password: 'a' })))
    expect(requests).toEqual([[2, 1], [2], [1]])
  })

  it('salts passwords and never sends them', async () => {
    await using cluster = await FakeCluster.start()
    cluster.script(DescribeUserScramCredentialsApi, noUsers)
    cluster.script(AlterUserScramCredentialsApi, ({ request }) => {
      const [sent] = request.upsertions
      expect(sent).toMatchObject({ name: 'ann', mechanism: 1, iterations: 5_000 })
      const expected = pbkdf2Sync('pencil', Buffer.from(sent?.salt ?? []), 5_000, 32, 'sha256')
      expect(Buffer.from(sent?.saltedPassword ?? []).equals(expected)).toBe(true)
      return { throttleTimeMs: 0, results: [{ user: 'ann', errorCode: 0, errorMessage: null }] }
    })
    const { scram } = cluster.client().admin
    const credential = { user: 'ann', mechanism: 'SCRAM-SHA-256', iterations: 5_000 } as const
    await scram.set([{ ...credential, password: 'pencil' }])
    const secret = 1_234 as unknown as string
    const error = (await scram.set([{ ...credential, password: secret }]).catch((reason: unknown) => reason)) as Error
    expect(error.message).toBe('admin.scram.set: the password of user ann must be a string')
  })

  it('says when the brokers do not support a request', async () => {
    await using cluster = await FakeCluster.start()
    const apis = APIS.filter((api) => api.key !== AddRaftVoterApi.key)
    cluster.script(
      ApiVersionsApi,
      () => ({
        errorCode: 0,
        apiKeys: apis.map(({ key, advertised: [minVersion, maxVersion] }) => ({ apiKey: key, minVersion, maxVersion })),
        throttleTimeMs: 0,
        supportedFeatures: [],
        finalizedFeaturesEpoch: -1,
        finalizedFeatures: [],
        zkMigrationReady: false,
      }),
      ALWAYS,
    )
    const voter = { id: 4, directoryId: ZERO_UUID, listeners: [] }
    await expect(cluster.client().admin.quorum.addVoter(voter)).rejects.toMatchObject({
      codeName: 'UNSUPPORTED_VERSION',
      message: 'AddRaftVoter: the brokers of this cluster do not support this request',
    })
  })
})

it.each([
  ['a description', (client: Client) => client.admin.describeTopic('old')],
  ['the look-up of a deletion', (client: Client) => client.admin.deleteTopic('old')],
])('%s does not abort a slow change that is ahead of it', async (_what, call) => {
  await using cluster = await FakeCluster.with('old')
  const client = cluster.client()
  const responses = [{ name: 'old', topicId: ZERO_UUID, errorCode: 0, errorMessage: null }]
  cluster.script(DeleteTopicsApi, () => ({ throttleTimeMs: 0, responses }))
  let later: Promise<unknown> | undefined
  cluster.script(CreateTopicsApi, async () => {
    later = call(client)
    await sleep(10)
    cluster.time.skip(6_000)
    await sleep(20)
    return created({ new: 0 })
  })
  cluster.script(CreateTopicsApi, () => created({ new: 0 }))
  await client.admin.createTopic({ name: 'new' }, { validateOnly: true })
  await later
  expect(cluster.count(CreateTopicsApi)).toBe(1)
})
