// The create-and-delete cycles of the soak test. A failed cycle is retried under the same name, so each step must
// tolerate leftovers from an earlier attempt.
import { randomUUID } from 'node:crypto'
import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import {
  ConsumerGroupHeartbeatApi,
  encodeRequest,
  FetchApi,
  FindCoordinatorApi,
  JoinGroupApi,
} from '@millrace/protocol'
import { fetchRequest } from '../../harness/cluster/clients/wire.ts'
import { withWire } from '../../harness/cluster/cluster-view.ts'
import { OPERATOR, type SoakCluster, STEADY_TOPIC, TIMEOUT_MS } from './soak-cluster.ts'

/** The name prefix of all short-lived resources. */
export const PREFIX = 'passing-'

export interface CycleContext {
  readonly cluster: SoakCluster
  /** A long-lived client. */
  readonly operator: Client
  /** A unique name for the cycle's resources. */
  readonly name: string
  /** The cycle's sequence number within its kind. */
  readonly turn: number
}

export interface Kind {
  readonly perMinute: number
  runCycle(cycle: CycleContext): Promise<void>
}

export const KINDS: Readonly<Record<string, Kind>> = {
  topics: { perMinute: 30, runCycle: topic },
  'classic groups': { perMinute: 30, runCycle: (cycle) => group(cycle, 'classic') },
  'consumer groups': { perMinute: 30, runCycle: (cycle) => group(cycle, 'consumer') },
  'vanished members': { perMinute: 30, runCycle: vanishedMember },
  producers: { perMinute: 60, runCycle: producer },
  transactions: { perMinute: 45, runCycle: transaction },
  schemas: { perMinute: 20, runCycle: schema },
  users: { perMinute: 15, runCycle: user },
  connections: { perMinute: 240, runCycle: connection },
  'console visits': { perMinute: 10, runCycle: consoleVisit },
}

const VALUE = 'a record that nobody needs for long; '.repeat(30)
const SESSION_MS = 20_000

/** Creates a topic, writes to it, alters it, and deletes it while a group still has an offset for it. */
async function topic({ operator, cluster, name }: CycleContext): Promise<void> {
  const { admin } = operator
  await admin.createTopic({ name, partitions: 2 }).catch(unless('TOPIC_ALREADY_EXISTS'))
  await using client = cluster.client({ clientId: name })
  await client.producer().sendAll([0, 1].map((partition) => ({ topic: name, partition, value: VALUE })))
  await admin.alterTopicConfigs(name, { 'retention.ms': '20000' })
  await admin.groups.alterOffsets(name, [{ topic: name, partition: 0, offset: 1 }])
  await admin.deleteTopic(name)
}

/** Lets a member read, commit and leave. Half of the groups are then deleted, and the rest are left to expire. */
async function group({ operator, cluster, name, turn }: CycleContext, protocol: 'classic' | 'consumer'): Promise<void> {
  await using client = cluster.client({ clientId: name })
  await client.producer().send({ topic: STEADY_TOPIC, value: VALUE })
  const topics = [turn % 4 === 1 ? new RegExp(`${STEADY_TOPIC}|${name}`) : STEADY_TOPIC]
  const signal = AbortSignal.timeout(TIMEOUT_MS)
  const consumer = client.consumer({ group: name, topics, protocol, commit: 'manual', signal })
  for await (const { partition, offset } of consumer) {
    await consumer.commit([{ topic: STEADY_TOPIC, partition, offset }])
    break
  }
  await consumer.close()
  signal.throwIfAborted()
  if (turn % 2 === 0) await operator.admin.groups.delete(name).catch(unless('GROUP_ID_NOT_FOUND'))
}

/** Joins a group with either protocol, and then sends no more heartbeats. */
async function vanishedMember({ cluster, name: groupId, turn }: CycleContext): Promise<void> {
  const { port } = await withWire(cluster.nodeAt(turn).process.port, async (wire) =>
    expectSuccess(await wire.ask(FindCoordinatorApi, 2, { key: groupId, keyType: 0, coordinatorKeys: [] })),
  )
  const common = { groupId, rebalanceTimeoutMs: SESSION_MS }
  const protocols = [{ name: 'range', metadata: Buffer.from(groupId) }]
  const classic = { ...common, sessionTimeoutMs: SESSION_MS, protocolType: 'soak', protocols, reason: null }
  const subscription = { subscribedTopicNames: [STEADY_TOPIC], subscribedTopicRegex: null, topicPartitions: [] }
  const consumer = { ...common, ...subscription, instanceId: null, rackId: null, reason: null, serverAssignor: null }
  await withWire(port, async (wire) =>
    turn % 2 === 0
      ? expectSuccess(await wire.ask(JoinGroupApi, 3, { ...classic, memberId: '', groupInstanceId: null }))
      : expectSuccess(
          await wire.ask(ConsumerGroupHeartbeatApi, 1, { ...consumer, memberId: randomUUID(), memberEpoch: 0 }),
        ),
  )
}

async function producer({ cluster, name, turn }: CycleContext): Promise<void> {
  await using client = cluster.client({ clientId: name })
  const records = Array.from({ length: 10 }, (_, at) => ({ topic: STEADY_TOPIC, key: `${name}-${at}`, value: VALUE }))
  await client.producer(turn % 2 === 0 ? { compression: 'gzip' } : {}).sendAll(records)
}

/** Runs a transaction. Every third one is aborted. */
async function transaction({ cluster, name, turn }: CycleContext): Promise<void> {
  await using client = cluster.client({ clientId: name })
  const abort = new Error('this transaction is aborted on purpose')
  await client
    .producer({ transactionalId: name })
    .transaction(async (tx) => {
      await tx.send({ topic: STEADY_TOPIC, key: name, value: VALUE })
      if (turn % 3 === 0) throw abort
    })
    .catch((error: unknown) => {
      if (error !== abort) throw error
    })
}

async function schema({ cluster, name, turn }: CycleContext): Promise<void> {
  const node = cluster.nodeAt(turn)
  const path = `/subjects/${name}-value`
  const record = { type: 'record', name: name.replaceAll('-', '_'), fields: [{ name: 'id', type: 'long' }] }
  const body = JSON.stringify({ schema: JSON.stringify(record) })
  const headers = { 'content-type': 'application/json' }
  await cluster.http(node, 'registry', { path: `${path}/versions`, method: 'POST', headers, body })
  await cluster.http(node, 'registry', { path, method: 'DELETE' })
  await cluster.http(node, 'registry', { path: `${path}?permanent=true`, method: 'DELETE' })
}

/** Creates a user with a password, an ACL and a quota, then authenticates and writes as that user. */
async function user({ operator: { admin }, cluster, name }: CycleContext): Promise<void> {
  const credential = { user: name, mechanism: 'SCRAM-SHA-256' } as const
  const entity = { user: name }
  const acl = {
    resourceType: 'topic',
    resourceName: STEADY_TOPIC,
    principal: `User:${name}`,
    operation: 'write',
  } as const
  await admin.scram.set([{ ...credential, password: name }])
  await admin.acls.create([acl])
  await admin.quotas.alter([{ entity, quotas: { producer_byte_rate: 1e6, request_percentage: 100 } }])
  await using client = cluster.client({ sasl: { mechanism: credential.mechanism, username: name, password: name } })
  await client.producer().send({ topic: STEADY_TOPIC, value: VALUE })
  await admin.quotas.alter([{ entity, quotas: { producer_byte_rate: null, request_percentage: null } }])
  await admin.acls.delete([acl])
  await admin.scram.delete([credential]).catch(unless('RESOURCE_NOT_FOUND'))
}

/** Requests an unknown topic and opens a fetch session, then disconnects mid-request or while the fetch is waiting. */
function connection({ cluster, name, turn }: CycleContext): Promise<void> {
  const request = fetchRequest([STEADY_TOPIC, name], { partition: turn % 3, fetchOffset: 0, maxBytes: 1024 })
  const waiting = { maxWaitMs: 5_000, minBytes: 1 << 20, maxBytes: 1 << 20 }
  const fetch = encodeRequest(FetchApi, 11, 0, name, { ...request, ...waiting, sessionEpoch: 0 })
  return withWire(cluster.nodeAt(turn >> 2).process.port, async (wire) => {
    await wire.metadata([name])
    wire.write(Buffer.concat(fetch).subarray(0, turn % 5 === 0 ? -1 : undefined))
  })
}

/** Logs in to the console, opens pages and logs out. Also scrapes the metrics. */
async function consoleVisit({ cluster, name, turn }: CycleContext): Promise<void> {
  const node = cluster.nodeAt(turn)
  const body = new URLSearchParams(OPERATOR)
  const login = await cluster.http(node, 'console', { path: '/login', method: 'POST', body })
  const headers = { cookie: login.headers.get('set-cookie')?.split(';')[0] ?? '' }
  try {
    for (const path of ['/', '/topics', '/groups', '/clients', '/schemas', `/find?q=${name}`])
      await cluster.http(node, 'console', { path, headers })
  } finally {
    await cluster.http(node, 'console', { path: '/logout', method: 'POST', headers, body })
  }
  await cluster.http(node, 'http', { path: '/metrics' })
}

function expectSuccess<T extends { readonly errorCode: number }>(answer: T): T {
  if (answer.errorCode !== ErrorCode.NONE) throw new Error(`a node responded with error ${answer.errorCode}`)
  return answer
}

function unless(code: keyof typeof ErrorCode): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof KafkaError && error.code === ErrorCode[code])) throw error
  }
}
