import { ErrorCode } from '@millrace/base'
import { AlterClientQuotasApi, CreatePartitionsApi, CreateTopicsApi, DeleteTopicsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'
import type { FakeBroker } from './cluster.ts'

const OVER = ErrorCode.THROTTLING_QUOTA_EXCEEDED

/** Creates a cluster whose mutation quota is one partition per second, with a burst of eleven. */
function limited(): { readonly cluster: Cluster; readonly broker: FakeBroker } {
  const { cluster } = Cluster.led()
  const broker = cluster.broker(1).join()
  broker.heartbeat()
  const entity = [{ entityType: 'user', entityName: 'ANONYMOUS' }]
  const ops = [{ key: 'controller_mutation_rate', value: 1, remove: false }]
  const answer = broker.forward(AlterClientQuotasApi, 1, { entries: [{ entity, ops }], validateOnly: false })
  expect(answer.response?.entries[0]?.errorCode).toBe(ErrorCode.NONE)
  return { cluster, broker }
}

function create(broker: FakeBroker, version: number, topics: Readonly<Record<string, number>>) {
  const { response } = broker.forward(CreateTopicsApi, version, {
    topics: Object.entries(topics).map(([name, numPartitions]) => ({
      name,
      numPartitions,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    })),
    timeoutMs: 1000,
    validateOnly: false,
  })
  return {
    throttleTimeMs: response?.throttleTimeMs ?? -1,
    errors: Object.fromEntries(response?.topics.map(({ name, errorCode }) => [name, errorCode]) ?? []),
  }
}

test('topics above the quota are refused, and can be created after the throttle time', () => {
  const { cluster, broker } = limited()
  const first = create(broker, 7, { a: 10, b: 5, c: 1 })
  expect(first.errors).toEqual({ a: 0, b: 0, c: OVER })
  expect(first.throttleTimeMs).toBe(4000)
  expect(create(broker, 7, { c: 1 }).errors).toEqual({ c: OVER })
  cluster.time.pass(4000)
  expect(create(broker, 7, { c: 1 })).toEqual({ throttleTimeMs: 0, errors: { c: 0 } })
})

test('older clients, which do not know that error, only have to wait', () => {
  const { broker } = limited()
  expect(create(broker, 5, { a: 10, b: 5, c: 1 })).toEqual({ throttleTimeMs: 5000, errors: { a: 0, b: 0, c: 0 } })
})

test('topics that are not created do not count', () => {
  const { broker } = limited()
  create(broker, 7, { a: 1 })
  for (let i = 0; i < 5; i++)
    expect(create(broker, 7, { a: 10 })).toEqual({
      throttleTimeMs: 0,
      errors: { a: ErrorCode.TOPIC_ALREADY_EXISTS },
    })
})

test('new and deleted partitions count', () => {
  const { broker } = limited()
  create(broker, 7, { a: 10 })
  const more = (count: number) =>
    broker.forward(CreatePartitionsApi, 3, {
      topics: [{ name: 'a', count, assignments: null }],
      timeoutMs: 1000,
      validateOnly: false,
    }).response
  expect(more(14)).toMatchObject({ throttleTimeMs: 0, results: [{ errorCode: 0 }] })
  expect(more(15)).toMatchObject({ results: [{ name: 'a', errorCode: OVER }] })
  const remove = broker.forward(DeleteTopicsApi, 5, { topics: [], topicNames: ['a'], timeoutMs: 1000 }).response
  expect(remove).toMatchObject({ responses: [{ name: 'a', errorCode: OVER }] })
  expect(remove?.throttleTimeMs).toBeGreaterThan(0)
})
