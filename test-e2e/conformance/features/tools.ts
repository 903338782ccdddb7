// Features that only Kafka's command line tools use.
import { Kafka, logLevel } from 'kafkajs'
import { Difference, eventually, expectTrue, expectEqual, expectRecords } from '../core/checks.ts'
import { withFiles } from '../core/files.ts'
import { sampleRecords, type TestContext, type ToolRunner } from '../core/test-context.ts'
import type { Feature } from './feature.ts'
import { GroupTest } from './group.ts'

export function toolOf({ tool }: TestContext): ToolRunner {
  if (tool === null) throw new Error('this test needs Kafka’s command line tools')
  return tool
}

/** Checks that a tool's output matches a pattern, and returns the match. */
export function shows(tool: string, printed: string, wanted: RegExp): RegExpExecArray {
  const found = wanted.exec(printed)
  if (found !== null) return found
  const start = printed.trim().slice(0, 300)
  throw new Difference(`the output of ${tool} does not match ${String(wanted)}: "${start}"`)
}

async function brokers(context: TestContext): Promise<readonly number[]> {
  return (await context.reference.client.admin.describeCluster()).brokers.map(({ id }) => id)
}

async function describesCluster(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const { clusterId, brokers } = await context.reference.client.admin.describeCluster()
  const [, printed] = shows('cluster', await tool('cluster', ['cluster-id']), /Cluster ID: (\S+)/)
  expectEqual('cluster cluster-id (DescribeCluster)', printed, clusterId)
  const endpoints = await tool('cluster', ['list-endpoints'])
  for (const { id, port } of brokers)
    shows('cluster list-endpoints', endpoints, new RegExp(`^${id}\\s+\\S+\\s+${port}\\s`, 'm'))
}

async function listsVersions(context: TestContext): Promise<void> {
  const printed = await toolOf(context)('broker-api-versions', [])
  for (const id of await brokers(context)) shows('broker-api-versions', printed, new RegExp(`id: ${id} .*-> \\(`))
  for (const api of ['Produce\\(0\\)', 'Fetch\\(1\\)', 'Metadata\\(3\\)', 'ApiVersions\\(18\\)'])
    shows('broker-api-versions', printed, new RegExp(`${api}: \\d+ to \\d+ \\[usable: \\d+\\]`))
}

async function describesQuorum(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const status = await tool('metadata-quorum', ['describe', '--status'])
  const [, leader] = shows('metadata-quorum --status', status, /LeaderId:\s+(\d+)/)
  shows('metadata-quorum --status', status, /HighWatermark:\s+\d+/)
  shows('metadata-quorum --status', status, new RegExp(`CurrentVoters:.*"id": ${leader}`))
  const replication = await tool('metadata-quorum', ['describe', '--replication'])
  shows('metadata-quorum --replication', replication, new RegExp(`^${leader}\\s.*\\sLeader\\s*$`, 'm'))
}

async function describesFeatures(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const printed = await tool('features', ['describe'])
  // Only `group.version` matters to clients. The other features concern broker internals.
  shows('features', printed, /Feature: group\.version\s.*FinalizedVersionLevel: 1\s/)
  const upgrade = await tool('features', ['upgrade', '--feature', 'group.version=1', '--dry-run'])
  shows('features upgrade (UpdateFeatures)', upgrade, /group\.version can be upgraded to 1/)
}

async function describesLogDirs(context: TestContext): Promise<void> {
  const topic = await context.topic(2)
  await context.reference.seed(topic, sampleRecords(2, 20))
  await eventually('sizes of the replicas (DescribeLogDirs)', async () => {
    const printed = await toolOf(context)('log-dirs', ['--describe', '--topic-list', topic])
    const [json] = shows('log-dirs', printed, /^\{.*\}$/m)
    const { brokers } = JSON.parse(json) as LogDirs
    const found = brokers.flatMap(({ logDirs }) => logDirs.flatMap(({ partitions }) => partitions))
    const wanted = 2 * context.reference.replication
    const held = found.filter(({ partition, size }) => partition.startsWith(`${topic}-`) && size > 0)
    return held.length === wanted || `${held.length} of ${wanted} replicas with a size: ${json.slice(0, 200)}`
  })
}

interface LogDirs {
  readonly brokers: readonly { readonly logDirs: readonly { readonly partitions: readonly ReplicaSize[] }[] }[]
}

interface ReplicaSize {
  readonly partition: string
  readonly size: number
}

async function electsLeaders(context: TestContext): Promise<void> {
  const topic = await context.topic()
  const given = ['--election-type', 'preferred', '--topic', topic, '--partition', '0']
  const printed = await toolOf(context)('leader-election', given)
  // Accept "already elected" too, because the preferred replica of a new topic is already its leader.
  shows('leader-election', printed, /(Successfully completed leader election|Valid replica already elected)/)
}

/**
 * Moves a replica to a broker that does not host the partition yet. If there is no such broker, resubmits the current
 * assignment.
 */
async function reassigns(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const ids = await brokers(context)
  const topic = context.name
  await context.reference.createTopic(topic, 1, Math.min(2, ids.length))
  const records = sampleRecords(1, 50)
  await context.reference.seed(topic, records)
  const { replicas: before = [] } = (await context.reference.client.admin.describeTopic(topic)).partitions[0] ?? {}
  const free = ids.find((id) => !before.includes(id))
  const after = free === undefined ? [...before] : [...before.slice(1), free]
  const plan = JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, replicas: after }] })
  const topics = JSON.stringify({ version: 1, topics: [{ topic }] })
  await withFiles({ plan, topics }, async (files) => {
    const generate = ['--generate', '--topics-to-move-json-file', files.topics, '--broker-list', ids.join(',')]
    shows(
      'reassign-partitions --generate',
      await tool('reassign-partitions', generate),
      /Proposed partition reassignment/,
    )
    const execute = ['--execute', '--reassignment-json-file', files.plan, '--throttle', '50000000']
    const started = await tool('reassign-partitions', execute)
    shows('reassign-partitions --execute', started, /Successfully started partition reassignment/)
    shows('reassign-partitions --execute', started, /throttle limit was set to 50000000/)
    await eventually('the end of the reassignment (ListPartitionReassignments)', async () => {
      const printed = await tool('reassign-partitions', ['--verify', '--reassignment-json-file', files.plan])
      return /is completed/.test(printed) || printed.trim().slice(0, 300)
    })
  })
  shows('reassign-partitions --list', await tool('reassign-partitions', ['--list']), /No partition reassignments found/)
  const described = await context.reference.client.admin.describeTopic(topic)
  expectEqual('replicas after the reassignment', described.partitions[0]?.replicas, after)
  expectRecords('records after the reassignment', (await context.reference.contents(topic, 0)).records, records)
}

async function measuresPerformance(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const topic = await context.topic()
  const size = ['--num-records', '5000', '--record-size', '100', '--throughput', '-1']
  const sent = await tool('producer-perf', ['--topic', topic, ...size])
  shows('producer-perf', sent, /^5000 records sent/m)
  expectEqual('end of the partition after producer-perf', await context.reference.offset(topic, 0, -1), 5000)
  const read = await tool('consumer-perf', ['--topic', topic, '--num-records', '5000', '--timeout', '20000'])
  const row = read.trim().split('\n').at(-1)?.split(', ') ?? []
  expectEqual('records that consumer-perf read', row[4], '5000')
}

async function listsOffsets(context: TestContext): Promise<void> {
  const topic = await context.topic(3)
  await context.reference.seed(topic, sampleRecords(3, 15))
  const listed = async (time: string): Promise<string[]> => {
    const printed = await toolOf(context)('get-offsets', ['--topic', topic, '--time', time])
    return printed.split('\n').filter((line) => line.startsWith(topic))
  }
  const all = (offset: number): string[] => [0, 1, 2].map((partition) => `${topic}:${partition}:${offset}`)
  expectEqual('get-offsets --time latest (ListOffsets)', await listed('latest'), all(15))
  expectEqual('get-offsets --time earliest (ListOffsets)', await listed('earliest'), all(0))
  expectEqual('get-offsets --time max-timestamp (ListOffsets)', (await listed('max-timestamp')).length, 3)
}

const RATE = 'leader.replication.throttled.rate'

async function altersBrokers(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const [id] = await brokers(context)
  const entity = ['--entity-type', 'brokers', '--entity-name', String(id)]
  await tool('configs', [...entity, '--alter', '--add-config', `${RATE}=60000000`])
  await eventually('the dynamic setting of a broker (DescribeConfigs)', async () => {
    const printed = await tool('configs', [...entity, '--describe'])
    return printed.includes(`${RATE}=60000000`) || printed.trim().slice(0, 300)
  })
  await tool('configs', [...entity, '--alter', '--delete-config', RATE])
  await eventually('a broker without the setting (DescribeConfigs)', async () => {
    const printed = await tool('configs', [...entity, '--describe'])
    return !printed.includes(RATE) || printed.trim().slice(0, 300)
  })
  shows(
    'configs --describe --all',
    await tool('configs', [...entity, '--describe', '--all']),
    /log\.retention\.hours=\d+/,
  )
  await tool('configs', ['--entity-type', 'clients', '--describe'])
  await tool('configs', ['--entity-type', 'users', '--describe'])
}

const SESSION = 'consumer.session.timeout.ms'

async function configuresGroups(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const entity = ['--entity-type', 'groups', '--entity-name', context.group]
  await tool('configs', [...entity, '--alter', '--add-config', `${SESSION}=50000`])
  await eventually('a setting of a group (ListConfigResources, DescribeConfigs)', async () => {
    const printed = await tool('configs', ['--entity-type', 'groups', '--describe'])
    const own = new RegExp(`configs for group ${context.group} are:\\s+${SESSION}=50000 `)
    return own.test(printed) || printed.trim().slice(0, 300)
  })
  await tool('configs', [...entity, '--alter', '--delete-config', SESSION])
  await eventually('a group without the setting (DescribeConfigs)', async () => {
    const printed = await tool('configs', ['--entity-type', 'groups', '--describe'])
    return !printed.includes(context.group) || printed.trim().slice(0, 300)
  })
}

async function describesProducers(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const topic = await context.topic()
  const size = ['--num-records', '10', '--record-size', '10', '--throughput', '-1']
  await tool('producer-perf', ['--topic', topic, ...size])
  const printed = await tool('transactions', ['describe-producers', '--topic', topic, '--partition', '0'])
  shows('transactions describe-producers (DescribeProducers)', printed, /^\d+\s+0\s+-1\s+9\s+\d+\s+None/m)
  shows('transactions list (ListTransactions)', await tool('transactions', ['list']), /^TransactionalId\s+Coordinator/m)
}

async function readsCommitted(context: TestContext): Promise<void> {
  const topic = await context.topic()
  const { brokers: alive } = await context.reference.client.admin.describeCluster()
  const kafka = new Kafka({ brokers: alive.map(({ host, port }) => `${host}:${port}`), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: context.name, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (const outcome of ['aborted', 'committed', 'open']) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: `${outcome} 1` }, { value: `${outcome} 2` }] })
    if (outcome === 'aborted') await transaction.abort()
    if (outcome === 'committed') await transaction.commit()
  }
  const read = async (level: string, count: number): Promise<string[]> => {
    const end = ['--max-messages', String(count), '--timeout-ms', '20000']
    const args = ['--topic', topic, '--from-beginning', '--isolation-level', level, ...end]
    return (await toolOf(context)('console-consumer', args)).split('\n').filter((line) => line !== '')
  }
  expectEqual('console-consumer of committed records', await read('read_committed', 2), ['committed 1', 'committed 2'])
  expectEqual('number of all records', (await read('read_uncommitted', 6)).length, 6)
  await producer.disconnect()
}

async function administersOffsets(context: TestContext): Promise<void> {
  const tool = toolOf(context)
  const topic = await context.topic(4)
  const group = new GroupTest(context, topic, 'classic')
  await group.write('some')
  await group.join('only')
  await group.readAll()
  await group.commitAll()
  const name = ['--group', group.group]
  const states = await tool('consumer-groups', ['--list', '--state'])
  shows('consumer-groups --list --state', states, new RegExp(`^${group.group}\\s+Stable`, 'm'))
  shows('groups --list', await tool('groups', ['--list']), new RegExp(`^${group.group}\\s+Classic\\s+consumer`, 'm'))
  const members = await tool('consumer-groups', ['--describe', ...name, '--members', '--verbose'])
  shows('consumer-groups --members', members, new RegExp(`^${group.group}\\s.*\\s4\\s`, 'm'))
  await group.leave('only')
  await eventually('an empty group (LeaveGroup, ListGroups)', async () => {
    const printed = await tool('consumer-groups', ['--list', '--state'])
    return new RegExp(`^${group.group}\\s+Empty`, 'm').test(printed) || 'it is not listed as empty'
  })
  const reset = ['--reset-offsets', ...name, '--topic', `${topic}:0,1`, '--to-offset', '7', '--execute']
  await tool('consumer-groups', reset)
  expectEqual(
    'offsets after --reset-offsets (OffsetCommit)',
    await context.reference.committed(group.group, topic, 4),
    {
      0: 7,
      1: 7,
      2: 25,
      3: 25,
    },
  )
  const lag = await tool('consumer-groups', ['--describe', ...name])
  shows('consumer-groups --describe', lag, new RegExp(`^${group.group}\\s+${topic}\\s+0\\s+7\\s+25\\s+18\\s`, 'm'))
  await tool('consumer-groups', ['--delete-offsets', ...name, '--topic', `${topic}:3`])
  const left = await context.reference.committed(group.group, topic, 4)
  expectTrue(
    !('3' in left) && left['2'] === 25,
    `after --delete-offsets of partition 3 (OffsetDelete) the group has ${JSON.stringify(left)}`,
  )
}

const ROWS: readonly Omit<Feature, 'toolsOnly'>[] = [
  { name: 'tool-broker-api-versions', shows: 'broker-api-versions', run: listsVersions },
  { name: 'tool-cluster', shows: 'cluster cluster-id, list-endpoints', run: describesCluster },
  { name: 'tool-metadata-quorum', shows: 'metadata-quorum describe --status, --replication', run: describesQuorum },
  { name: 'tool-features', shows: 'features describe, upgrade --dry-run', run: describesFeatures },
  { name: 'tool-log-dirs', shows: 'log-dirs --describe', run: describesLogDirs },
  { name: 'tool-leader-election', shows: 'leader-election of the preferred replica', run: electsLeaders },
  { name: 'tool-reassign-partitions', shows: 'reassign-partitions, all its steps, throttled', run: reassigns },
  { name: 'tool-perf', shows: 'producer-perf and consumer-perf', run: measuresPerformance },
  { name: 'tool-get-offsets', shows: 'get-offsets: latest, earliest and maximum timestamp', run: listsOffsets },
  { name: 'tool-broker-configs', shows: 'configs of brokers, clients and users', run: altersBrokers },
  { name: 'tool-group-configs', shows: 'configs of groups', run: configuresGroups },
  { name: 'tool-read-committed', shows: 'console-consumer --isolation-level read_committed', run: readsCommitted },
  { name: 'tool-producers', shows: 'transactions describe-producers and list', run: describesProducers },
  {
    name: 'tool-consumer-groups',
    shows: 'groups, consumer-groups: states, members, lag, reset',
    run: administersOffsets,
  },
]

export const toolFeatures: readonly Feature[] = ROWS.map((row) => ({ ...row, toolsOnly: true }))
