import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  AlterConfigsApi,
  AlterPartitionReassignmentsApi,
  CreatePartitionsApi,
  CreateTopicsApi,
  DeleteTopicsApi,
  DescribeQuorumApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  ListPartitionReassignmentsApi,
  UnregisterBrokerApi,
  UpdateFeaturesApi,
} from '@millrace/protocol'
import type { Api } from '@millrace/protocol'
import { encodeToBytes } from '@millrace/codec'
import { describe, expect, test } from 'vitest'
import { MAX_FORWARDED_ITEMS } from '../../src/controller/forwarding.ts'
import { harness } from '../harness.ts'

const RESOURCE = { resourceType: 2, resourceName: 't' }

/** A request and a response of every forwarded API, and what the response contains when no controller is active. */
const FORWARDED: readonly { api: Api<never, never>; request: unknown; answer: unknown; failed: unknown }[] = [
  {
    api: CreateTopicsApi as never,
    request: {
      topics: [{ name: 't', numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 5000,
      validateOnly: false,
    },
    answer: {
      throttleTimeMs: 0,
      topics: [
        {
          name: 't',
          topicId: ZERO_UUID,
          errorCode: 36,
          errorMessage: 'there',
          topicConfigErrorCode: 0,
          numPartitions: -1,
          replicationFactor: -1,
          configs: [],
        },
      ],
    },
    failed: { topics: [{ name: 't', errorCode: 41 }] },
  },
  {
    api: DeleteTopicsApi as never,
    request: { topics: [], topicNames: [], timeoutMs: 5000 },
    answer: { throttleTimeMs: 0, responses: [] },
    failed: { responses: [] },
  },
  {
    api: CreatePartitionsApi as never,
    request: { topics: [{ name: 't', count: 5, assignments: null }], timeoutMs: 5000, validateOnly: true },
    answer: { throttleTimeMs: 0, results: [{ name: 't', errorCode: 37, errorMessage: 'no' }] },
    failed: { results: [{ name: 't', errorCode: 41 }] },
  },
  {
    api: AlterConfigsApi as never,
    request: { resources: [{ ...RESOURCE, configs: [{ name: 'a', value: null }] }], validateOnly: false },
    answer: { throttleTimeMs: 0, responses: [{ ...RESOURCE, errorCode: 40, errorMessage: 'bad' }] },
    failed: { responses: [{ ...RESOURCE, errorCode: 41 }] },
  },
  {
    api: IncrementalAlterConfigsApi as never,
    request: { resources: [{ ...RESOURCE, configs: [] }], validateOnly: false },
    answer: { throttleTimeMs: 0, responses: [{ ...RESOURCE, errorCode: 0, errorMessage: null }] },
    failed: { responses: [{ ...RESOURCE, errorCode: 41 }] },
  },
  {
    api: ElectLeadersApi as never,
    request: { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5000 },
    answer: { throttleTimeMs: 0, errorCode: 0, replicaElectionResults: [] },
    failed: { replicaElectionResults: [{ topic: 't', partitionResult: [{ partitionId: 0, errorCode: 41 }] }] },
  },
  {
    api: AlterPartitionReassignmentsApi as never,
    request: {
      timeoutMs: 5000,
      allowReplicationFactorChange: true,
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1] }] }],
    },
    answer: {
      throttleTimeMs: 0,
      allowReplicationFactorChange: true,
      errorCode: 0,
      errorMessage: null,
      responses: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode: 85, errorMessage: 'no' }] }],
    },
    failed: { errorCode: 41, responses: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode: 41 }] }] },
  },
  {
    api: ListPartitionReassignmentsApi as never,
    request: { timeoutMs: 5000, topics: null },
    answer: { throttleTimeMs: 0, errorCode: 0, errorMessage: null, topics: [] },
    failed: { errorCode: 41 },
  },
  {
    api: DescribeQuorumApi as never,
    request: { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] },
    answer: { errorCode: 0, errorMessage: null, topics: [], nodes: [] },
    failed: { errorCode: 41 },
  },
  {
    api: UpdateFeaturesApi as never,
    request: {
      timeoutMs: 5000,
      featureUpdates: [{ feature: 'a', maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 }],
      validateOnly: false,
    },
    answer: { throttleTimeMs: 0, errorCode: 95, errorMessage: 'no', results: [] },
    failed: { errorCode: 41, results: [] },
  },
  {
    api: UnregisterBrokerApi as never,
    request: { brokerId: 7 },
    answer: { throttleTimeMs: 0, errorCode: 102, errorMessage: 'no' },
    failed: { errorCode: 41 },
  },
]

const VERSIONS = FORWARDED.flatMap(({ api, ...rest }) => {
  const [min, max] = api.versions
  return Array.from({ length: max - min + 1 }, (_, at) => ({ name: api.name, version: min + at, api, ...rest }))
})

describe('a forwarded request', () => {
  test.each(VERSIONS)(
    'of $name $version reaches the controller, and its response the client, as the same bytes',
    ({ api, version, request, answer }) => {
      const { broker, connect } = harness()
      const body = encodeToBytes(api.response, version, answer as never)
      broker.controller.answer = () => ({ error: ErrorCode.NONE, body })
      const client = connect()
      const received: unknown = client.ask(api, version, request as never)
      expect(encodeToBytes(api.response, version, received as never)).toEqual(body)
      const [sent] = broker.controller.requests
      expect(sent).toMatchObject({ apiKey: api.key, apiVersion: version, clientId: 'test' })
      expect(Buffer.from(sent?.body ?? []).equals(encodeToBytes(api.request, version, request as never))).toBe(true)
    },
  )

  test.each(VERSIONS)(
    'of $name $version without an active controller is NOT_CONTROLLER',
    ({ api, version, request, failed }) => {
      const { connect } = harness()
      const received: unknown = connect().ask(api, version, request as never)
      expect(received).toMatchObject(failed as object)
    },
  )

  test.each([0, -1])('with a timeout of %i waits for the decision, which may be a refusal', (timeoutMs) => {
    const { broker, connect } = harness()
    connect().ask(DeleteTopicsApi, 5, { topics: [], topicNames: ['t'], timeoutMs })
    expect(broker.controller.requests).toMatchObject([{ timeoutMs: 30_000 }])
  })

  test('does not include bytes that follow the request in its frame', () => {
    const { broker, connect } = harness()
    const client = connect()
    const request = { topics: [], topicNames: [], timeoutMs: 5000 }
    const frame = Buffer.from(client.frame(DeleteTopicsApi, 6, request))
    frame.writeInt32BE(frame.length - 4 + 2)
    client.end.send(Buffer.concat([frame, Buffer.from([1, 0])]))
    const [sent] = broker.controller.requests
    expect(Buffer.from(sent?.body ?? []).equals(encodeToBytes(DeleteTopicsApi.request, 6, request))).toBe(true)
  })

  test('of DeleteTopics without a controller gets an error for each topic, named by name or by id', () => {
    const { connect } = harness()
    const client = connect()
    const older = client.ask(DeleteTopicsApi, 5, { topics: [], topicNames: ['a', 'b'], timeoutMs: 1 })
    expect(older.responses.map(({ name, errorCode }) => [name, errorCode])).toEqual([
      ['a', 41],
      ['b', 41],
    ])
    const id = 'tAAAAAAAAAAAAAAAAAAAAA'
    const topics = [{ name: null, topicId: id }]
    const newer = client.ask(DeleteTopicsApi, 6, { topics, topicNames: [], timeoutMs: -1 })
    expect(newer.responses).toMatchObject([{ name: null, topicId: id, errorCode: 41 }])
  })
})

test('a request with too many topics is refused, because the controller would do nothing else for seconds', () => {
  const { broker, connect } = harness()
  const one = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const create = (count: number) => ({
    topics: Array.from({ length: count }, () => one),
    timeoutMs: 5000,
    validateOnly: false,
  })
  const { topics } = connect().ask(CreateTopicsApi, 7, create(MAX_FORWARDED_ITEMS + 1))
  expect(topics[0]).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: expect.stringContaining('20000'),
  })
  expect(broker.controller.requests).toEqual([])
  connect().send(CreateTopicsApi, 7, create(MAX_FORWARDED_ITEMS))
  connect().receive()
  expect(broker.controller.requests).toHaveLength(1)
})
