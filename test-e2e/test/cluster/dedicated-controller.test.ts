import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import { DeleteTopicsApi, DescribeProducersApi, MetadataApi } from '@millrace/protocol'
import { DirectNetwork } from '@millrace/runtime'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { run } from '../../../packages/cli/test/command.ts'
import { freePorts } from '@millrace/testing'
import { HostedNode } from '../../src/compat/kafka-suite/hosted-node.ts'
import { Wire } from '../../src/harness/cluster/clients/wire.ts'

const POLL = { timeout: 30_000 }
const network = new DirectNetwork()
const nodes: HostedNode[] = []
const ports = await freePorts(2)
const bootstrap = `127.0.0.1:${ports[0]}`
let client: Client

function start(id: number, settings: Record<string, string>) {
  const node = new HostedNode({ name: `node${id}`, clusterId: `${'b'.repeat(21)}A`, network, report: expect.fail })
  nodes.push(node)
  const port = ports[id - 1]
  const listeners = `${port === undefined ? '' : `PLAINTEXT://127.0.0.1:${port},`}CONTROLLER://127.0.0.1:${id}`
  const common = {
    'controller.quorum.voters': '9@127.0.0.1:9',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': '/data',
    'changes.topic.enable': 'false',
  }
  return node.start(
    {
      ...common,
      'node.id': `${id}`,
      'process.roles': port === undefined ? 'controller' : 'broker',
      listeners,
      ...settings,
    },
    {},
  )
}

async function connect(broker: number) {
  const wire = await Wire.open(ports[broker - 1] ?? 0)
  onTestFinished(() => wire.close())
  return wire
}

beforeAll(async () => {
  await Promise.all([
    start(9, { 'num.partitions': '4', 'default.replication.factor': '1', 'delete.topic.enable': 'false' }),
    start(1, { 'num.partitions': '6' }),
    start(2, { 'default.replication.factor': '2' }),
  ])
  client = createClient({ bootstrap: [bootstrap] })
})

afterAll(async () => {
  await client.close()
  await Promise.all(nodes.map((node) => node.stop(0)))
})

it.each([
  { broker: 1, replicas: [1, 1, 1, 1, 1, 1] },
  { broker: 2, replicas: [2, 2, 2, 2] },
])(
  "a topic that broker $broker creates automatically has that broker's defaults, or else the controller's",
  async ({ broker, replicas }) => {
    const name = `automatic-${broker}`
    const wire = await connect(broker)
    await wire.ask(MetadataApi, 12, {
      topics: [{ name, topicId: ZERO_UUID }],
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    await expect
      .poll(
        async () => (await client.admin.describeTopic(name)).partitions.map((partition) => partition.replicas.length),
        POLL,
      )
      .toEqual(replicas)
  },
)

it('brokers are observers of the quorum, but are not taken for controllers', async () => {
  const lags = async () => {
    const { observers, highWatermark } = await client.admin.quorum.describe()
    return Object.fromEntries(observers.map(({ id, logEndOffset }) => [id, highWatermark - logEndOffset]))
  }
  await expect.poll(lags, POLL).toEqual({ 1: 0, 2: 0 })
  expect(JSON.parse((await run(['quorum', 'describe', '--json', '-b', bootstrap])).stdout)).toMatchObject({ id: 9 })
  expect((await run(['quorum', 'add-controller', '1', '-b', bootstrap])).stderr).toContain('is only a broker')
})

it('a follower describes the producers in its log', async () => {
  await client.admin.createTopic({ name: 'orders', assignments: [[1, 2]] })
  await using producer = client.producer()
  await producer.send({ topic: 'orders', value: 'one' })
  const [{ producerId } = expect.unreachable()] = await client.admin.producers('orders', 0)
  const { topics } = await (
    await connect(2)
  ).ask(DescribeProducersApi, 0, { topics: [{ name: 'orders', partitionIndexes: [0] }] })
  expect(topics[0]?.partitions).toMatchObject([{ errorCode: ErrorCode.NONE, activeProducers: [{ producerId }] }])
})

it.each([
  [2, ErrorCode.INVALID_REQUEST],
  [3, ErrorCode.TOPIC_DELETION_DISABLED],
])('DeleteTopics version %i is refused with an error that it defines', async (version, errorCode) => {
  const wire = await connect(1)
  const { responses } = await wire.ask(DeleteTopicsApi, version, { topics: [], topicNames: ['any'], timeoutMs: 30_000 })
  expect(responses).toMatchObject([{ errorCode }])
})
