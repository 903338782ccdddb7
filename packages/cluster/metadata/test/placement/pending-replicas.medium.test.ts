import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { minInsyncReplicas, neededInSync, PENDING_FACTOR, type TopicImage } from '../../src/index.ts'
import { targetReplicas } from '../../src/placement/reassignment.ts'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { Harness } from '../harness.ts'

function create(cluster: Harness, name: string, replicationFactor = -1, partitions = 1) {
  const topics = [{ name, partitions, replicationFactor, assignments: [], configs: [] }]
  return cluster.ask({ kind: 'createTopics', validateOnly: false, topics })[0]?.error
}

function join(cluster: Harness, ...ids: number[]) {
  return cluster.start(...ids).ask({ kind: 'addPendingReplicas' })
}

function factors(cluster: Harness, name: string) {
  const { partitions } = cluster.image.topicByName(name) as TopicImage
  return [...new Set(partitions.map((partition) => targetReplicas(partition).length))]
}

function needed(cluster: Harness, name: string) {
  return neededInSync(cluster.partition(name), minInsyncReplicas(cluster.image, name))
}

test.each([
  [1, 1, 1],
  [2, 2, 1],
  [3, 3, 2],
  [5, 3, 2],
])('with %i brokers, a topic gets %i replicas, %i of them in sync', (brokers, replicas, inSync) => {
  const cluster = new Harness()
  join(cluster, ...Array.from({ length: brokers }, (_, at) => at + 1))
  create(cluster, 'orders')
  expect([factors(cluster, 'orders'), needed(cluster, 'orders')]).toEqual([[replicas], inSync])
})

test('a topic gets its replicas when the third machine joins, and stays writable while they catch up', () => {
  const cluster = new Harness().start(1)
  create(cluster, 'orders')
  expect(join(cluster, 2)).toEqual([])
  expect(join(cluster, 3)).toEqual(['orders'])
  expect([factors(cluster, 'orders'), needed(cluster, 'orders')]).toEqual([[3], 1])
  expect(cluster.propose('orders', [1, 2, 3])).toBe(ErrorCode.NONE)
  expect(needed(cluster, 'orders')).toBe(2)
  expect(join(cluster, 4)).toEqual([])
})

test.each([1, 2])('topics that inherit a replication factor of %i grow too', (brokers) => {
  const cluster = new Harness().start(...[1, 2].slice(0, brokers))
  create(cluster, 'orders')
  const names = ['__scheduled.orders', '__undeliverable.orders', 'orders.sent-back', '__retry.g', '__dead.g']
  for (const name of names) create(cluster, name, brokers)
  join(cluster, 1, 2, 3)
  expect(names.flatMap((name) => factors(cluster, name))).toEqual([3, 3, 3, 3, 3])
})

test('what the user has chosen stays', () => {
  const cluster = new Harness({ 'min.insync.replicas': '1' }).start(1)
  create(cluster, 'given', 1)
  cluster.topic('assigned', [[1]])
  create(cluster, 'resized')
  create(cluster, 'moved')
  join(cluster, 2)
  cluster.reassign('resized', [1, 2])
  cluster.reassign('moved', [2])
  expect(join(cluster, 3)).toEqual(['moved'])
  expect(minInsyncReplicas(cluster.image, 'given')).toBe(1)

  const configured = new Harness({ 'default.replication.factor': '2' }).start(1)
  expect(create(configured, 'orders')).toBe(ErrorCode.INVALID_REPLICATION_FACTOR)
})

test('the nodes of one machine hold one replica', () => {
  const cluster = new Harness()
  const endpoints = cluster.registration(1).endpoints
  for (const id of [1, 1001, 2001]) {
    cluster.register(id, {
      rack: 'machine-1',
      endpoints,
      directories: [cluster.registration(id % 9).directories[0] as never],
    })
    cluster.heartbeat(id)
  }
  create(cluster, 'orders')
  expect(factors(cluster, 'orders')).toEqual([1])
})

test('a client can neither set nor remove the pending replication factor', () => {
  const cluster = new Harness().start(1)
  create(cluster, 'orders')
  expect(cluster.configure('topic', 'orders', { [PENDING_FACTOR]: '9' })).toMatchObject([
    { error: ErrorCode.INVALID_CONFIG },
  ])
  cluster.ask({ kind: 'alterConfigs', validateOnly: false, resources: [{ kind: 2, name: 'orders', configs: [] }] })
  expect(join(cluster, 2, 3)).toEqual(['orders'])
})

test.each(Array.from({ length: 40 }, (_, seed) => seed))(
  'in any order of joins, failures and creations, default and internal topics end with three replicas (seed %i)',
  (seed) => {
    const random = new SeededRandom(String(seed))
    const cluster = new Harness().start(1)
    const expected = new Map<string, number>()
    const add = (name: string, factor: number, replicas: number) => {
      if (create(cluster, name, factor, 1 + random.below(4)) === ErrorCode.NONE) expected.set(name, replicas)
    }
    for (let step = 0; step < 15; step++) {
      const id = 1 + random.below(4)
      const [name = 'none'] = [...expected.keys()].filter((topic) => topic.startsWith('default'))
      const actions = [
        () => add(`default-${step}`, -1, 3),
        () => add(`single-${step}`, 1, 1),
        () => add('__consumer_offsets', 3, 3),
        () => join(cluster, id),
        () => cluster.fence(id),
        () =>
          cluster.ask({
            kind: 'createPartitions',
            validateOnly: false,
            topics: [{ topic: name, count: 9, assignments: null }],
          }),
      ]
      actions[random.below(actions.length)]?.()
    }
    join(cluster, 1, 2, 3, 4)
    for (const [name, replicas] of expected) {
      expect(factors(cluster, name)).toEqual([replicas])
      expect(cluster.image.configs({ kind: 'topic', name }).has(PENDING_FACTOR)).toBe(false)
    }
  },
)
