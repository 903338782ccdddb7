import { copyFileSync } from 'node:fs'
import type { Cluster } from '@millrace/chaos'
import { TestCa } from '@millrace/test-servers'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { badLines } from '../../src/harness/cluster/log-lines.ts'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'
import { addSaslListener, type SaslListener } from '../../src/harness/cluster/secure-listeners.ts'

const TOPIC = 'secret'
const ca = new TestCa()
let cluster: Cluster
let listeners: readonly SaslListener[]
let kafka: Kafka
let producer: Producer

beforeAll(async () => {
  cluster = await prepareCluster(3)
  listeners = await Promise.all(cluster.nodes.map((node) => addSaslListener(node, { ca, tls: true, peers: true })))
  await cluster.startAll()
  kafka = new Kafka({
    brokers: listeners.map(({ port }) => `127.0.0.1:${port}`),
    ssl: { ca: ca.certificate },
    sasl: { mechanism: 'plain', username: 'alice', password: 'alice-secret' },
    logLevel: logLevel.NOTHING,
  })
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({
    topics: [
      {
        topic: TOPIC,
        numPartitions: 3,
        replicationFactor: 3,
        configEntries: [{ name: 'min.insync.replicas', value: '2' }],
      },
    ],
  })
  await admin.disconnect()
  producer = kafka.producer()
  await producer.connect()
})
afterAll(async () => {
  await producer.disconnect()
  await cluster.close()
  ca.remove()
})

function write(count: number, text: string): Promise<unknown> {
  const messages = Array.from({ length: count }, (_, at) => ({ key: String(at), value: text }))
  return producer.send({ topic: TOPIC, acks: -1, messages })
}

async function written(): Promise<number> {
  const admin = kafka.admin()
  await admin.connect()
  const offsets = await admin.fetchTopicOffsets(TOPIC)
  await admin.disconnect()
  return offsets.reduce((sum, { offset }) => sum + Number(offset), 0)
}

it('nodes with certificates copy records and replace a node that was killed', async () => {
  await write(100, 'before')
  await cluster.node(2).kill('SIGKILL')
  await write(100, 'without node 2')
  await cluster.startAll()
  await write(100, 'after')
  expect(await written()).toBe(300)
})

it('a node uses a renewed certificate without a restart, and nobody is disconnected', async () => {
  const node = cluster.node(1)
  const [{ certificate }] = listeners as [SaslListener]
  copyFileSync(ca.issue('/OU=nodes/CN=renewed').path, certificate?.path ?? '')
  const renewed = (): number => node.lines().filter(({ event }) => event.includes('uses the new certificate')).length
  // Wait until both the client listener and the inter-node listener have reloaded the certificate. The copy above need
  // not be atomic, because a listener retries if it reads a half-written file.
  await waitFor('the new certificate', 20_000, () => (renewed() >= 2 ? true : null))
  await write(100, 'with the new certificate')
  expect(await written()).toBe(400)
  expect(cluster.nodes.every(({ running }) => running)).toBe(true)
  expect(badLines(cluster)).toEqual([])
})

it('a program with the certificate of a client is not a node', async () => {
  const intruder = await prepareCluster(1)
  try {
    const [node] = intruder.nodes as [Cluster['nodes'][number]]
    const { certificate } = await addSaslListener(node, { ca, tls: true, peers: true })
    copyFileSync(ca.issue('/OU=clients/CN=alice').path, certificate?.path ?? '')
    node.launch()
    expect(await node.ended()).not.toBe(0)
    expect(node.errors()).toContain('is not in peer.principals')
  } finally {
    await intruder.close()
  }
})
