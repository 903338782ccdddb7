// Six clients read every shape of log that Millrace can have. Needs Java, Maven, Python and Go.
import { createClient } from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, run } from '../../../packages/cli/test/command.ts'
import { RARE_POINTS, Site, TIERED } from '../../../packages/cli/test/restore-site.ts'
import { FRAMED_VALUE, framedBatch, FRAMINGS } from '../../../packages/core/records/test/framings.ts'
import { startMove } from '../../../packages/services/migration/src/index.ts'
import { besides } from '../../../packages/services/migration/test/sites.ts'
import { GO_READERS } from '../../conformance/clients/go-clients.ts'
import { java4 } from '../../conformance/clients/java-clients.ts'
import { kafkajs } from '../../conformance/clients/node-clients.ts'
import { confluent, kafkaPython } from '../../conformance/clients/python-clients.ts'
import type { ReadyClient } from '../../conformance/core/client.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../src/harness/cluster/node-program.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { until } from '../../../packages/node/testing/test/eventually.ts'

const COMPACTED = {
  'cleanup.policy': 'compact',
  'max.compaction.lag.ms': '100',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
}
const PROPERTIES = { ...RARE_POINTS, 'log.cleaner.backoff.ms': '20', 'log.retention.check.interval.ms': '50' }
const TOPICS = {
  codecs: { configs: {}, records: FRAMINGS.map(({ name }) => `${name}=${FRAMED_VALUE}`) },
  compacted: { configs: COMPACTED, records: ['a=1', 'b=5', 'end=1'] },
  aborted: { configs: {}, records: ['a=1', 'b=1', 'b=2', 'end=1'] },
  'aborted-compacted': { configs: COMPACTED, records: ['a=1', 'b=2', 'end=1'] },
  tiered: { configs: { ...TIERED, 'local.retention.ms': '1' }, records: ['a=1', 'b=1', 'b=2', 'end=1'] },
}

const toRecord = (topic: string, text: string) => ({
  topic,
  key: text.split('=')[0] ?? '',
  value: text.split('=')[1] ?? '',
})
const decode = (base64: string | null) => Buffer.from(base64 ?? '', 'base64').toString()

async function writeTransactions({ client }: TestCluster, topic: string) {
  for (const [at, text] of ['a=aborted', 'a=1', 'b=1', 'b=aborted', 'c=aborted', 'b=2', 'end=1'].entries()) {
    await using producer = client.producer({ transactionalId: `${topic}-${at % 3}` })
    const transaction = producer.transaction(async (open) => {
      await open.send(toRecord(topic, text))
      if (text.endsWith('aborted')) throw new Error('abort')
    })
    const outcome = await transaction.then(
      () => 'commit',
      ({ message }: Error) => message,
    )
    expect(outcome).toBe(text.endsWith('aborted') ? 'abort' : 'commit')
  }
}

/** Compaction leaves an empty batch for each leader epoch and each idempotent producer: before `a`, and after it. */
async function writeVersions(cluster: TestCluster) {
  for (const texts of [['b=0'], ['b=0'], ['b=0', 'a=1', 'b=1'], ['b=2', 'b=3'], ['b=4', 'b=5', 'end=1']]) {
    await cluster.stop(1)
    await cluster.start(1)
    for (const [at, text] of texts.entries()) {
      await using producer = cluster.client.producer({ idempotent: at === 1, compression: 'lz4' })
      await producer.send(toRecord('compacted', text))
    }
  }
}

async function awaitRecords(cluster: TestCluster) {
  for (const [topic, { records }] of Object.entries(TOPICS))
    await expect
      .poll(async () => (await cluster.records(topic)).map(({ key, value }) => `${key}=${value}`), { timeout: 60_000 })
      .toEqual(records)
}

async function readAll(clients: ReadonlyMap<string, ReadyClient>, cluster: TestCluster, shape: string) {
  await awaitRecords(cluster)
  const reads = Array.from(clients, async ([name, client]) => {
    const adapter = client.start(cluster.bootstrap.join())
    onTestFinished(() => adapter.close())
    for (const [topic, { records }] of Object.entries(TOPICS)) {
      // kafka-go returns aborted records and transaction markers, also from Kafka, so it reads until its timeout.
      const isRaw = name === 'kafka-go'
      const limits = isRaw ? { count: 1_000, timeoutMs: 5_000 } : { count: records.length, timeoutMs: 30_000 }
      const read = await adapter.ask('fetch', { topic, from: { 0: -2 }, committedOnly: true, ...limits }).then(
        (response) => response.records.map(({ key, value }) => `${decode(key)}=${decode(value)}`),
        (error: Error) => [error.message],
      )
      const visible = read.filter((text) => !isRaw || !(text.startsWith('\0') || text.endsWith('=aborted')))
      expect.soft(visible, `${name} reads the ${shape} topic ${topic}`).toEqual(records)
    }
  })
  await Promise.all(reads)
}

it(
  'every client reads compacted, aborted, tiered, mirrored and restored logs',
  { timeout: 900_000 },
  async ({ skip }) => {
    const clients = new Map<string, ReadyClient>()
    for (const spec of [java4, confluent, kafkajs, kafkaPython, ...GO_READERS]) {
      const client = await spec.install()
      clients.set(spec.name, typeof client === 'string' ? skip(client) : client)
    }
    const site = new Site()
    const source = await site.cluster({ properties: PROPERTIES })
    const { admin } = source.client
    for (const [name, { configs }] of Object.entries(TOPICS)) await admin.createTopic({ name, partitions: 1, configs })
    await writeVersions(source)
    for (const framing of FRAMINGS) await admin.writeBatch({ topic: 'codecs', partition: 0 }, framedBatch(framing))
    for (const topic of ['aborted', 'aborted-compacted', 'tiered']) await writeTransactions(source, topic)
    const tiered = [...(source.node(1).broker?.inspection.replicas() ?? [])].find(({ topic }) => topic === 'tiered')
    await until(() => tiered?.log.sizeBytes === 0)
    await readAll(clients, source, 'original')

    await using mirror = await besides(source)
    await startMove(source.client, mirror.client, { topics: [] })
    await readAll(clients, mirror, 'mirrored')

    expect(await run(['backup', 'now', ...connectTo(source)])).toMatchObject({ code: 0 })
    source.kill(1)
    const restored = await site.cluster({ properties: PROPERTIES })
    await site.report(restored)
    await readAll(clients, restored, 'restored')
  },
)

it.skipIf(!hasKafka)('Apache Kafka accepts every framing that Millrace stores unchanged', async () => {
  const cluster = await startCluster(1, [], apacheKafka())
  onTestFinished(() => cluster.close())
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: 'codecs', partitions: 1, replicationFactor: 1 })
  const refused: string[] = []
  for (const framing of FRAMINGS)
    await client.admin
      .writeBatch({ topic: 'codecs', partition: 0 }, framedBatch(framing))
      .catch(() => refused.push(framing.name))
  expect(refused).toEqual(['lz4 with linked blocks', 'lz4 with a late match'])
})
