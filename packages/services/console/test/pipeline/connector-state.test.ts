import { expect, test } from 'vitest'
import { rootCause, type ConnectorState, parseConnectors } from '../../src/connect/connector-state.ts'
import { parseTopics } from '../../src/connect/topologies.ts'
import { workerHost, parseWorkerUrl } from '../../src/connect/worker-addresses.ts'
import { actionPanel } from '../../src/pages/pipeline/connector-actions.ts'
import { extractMessages } from '../../src/pages/pipeline/connector-pane.ts'
import { requestFor } from '../pages.ts'
import { snapshot } from '../snapshot.ts'

const TRACE = [
  'org.apache.kafka.connect.errors.ConnectException: Exiting WorkerSinkTask due to unrecoverable exception.',
  '\tat org.apache.kafka.connect.runtime.WorkerSinkTask.deliverMessages(WorkerSinkTask.java:611)',
  'Caused by: java.lang.IllegalStateException: index is read-only',
  '\tat io.example.Sink.put(Sink.java:12)',
  '\t... 10 more',
].join('\n')

const sink = {
  status: {
    name: 'search-index',
    connector: { state: 'RUNNING', worker_id: 'connect-1:8083' },
    tasks: [
      { id: 0, state: 'FAILED', worker_id: 'connect-2:8083', trace: TRACE },
      { id: 1, state: 'RUNNING', worker_id: 'connect-1:8083' },
    ],
    type: 'sink',
  },
  info: {
    config: {
      'connector.class': 'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector',
      topics: 'products, customers',
      'connection.password': 'secret',
    },
  },
}

test('what a worker answers becomes the state of its connectors, without their passwords', () => {
  const [found] = parseConnectors({ 'search-index': sink })
  expect(found).toMatchObject({
    name: 'search-index',
    kind: 'sink',
    outside: 'OpenSearch',
    group: 'connect-search-index',
    topics: ['products', 'customers'],
    tasks: [{ id: 0, state: 'FAILED', trace: TRACE }, { id: 1 }],
  })
  expect(JSON.stringify(found)).not.toContain('secret')
})

test('an answer in another form is no error', () => {
  for (const answer of [null, [], 'text', { a: null }, { a: { status: { tasks: {} }, info: { config: 7 } } }])
    expect(parseConnectors(answer).every(({ state, tasks }) => state === 'UNASSIGNED' && tasks.length === 0)).toBe(true)
})

test('the root cause is extracted from a stack trace', () => {
  expect(rootCause(TRACE)).toBe('index is read-only')
  expect(extractMessages(TRACE)).toEqual([
    'Exiting WorkerSinkTask due to unrecoverable exception.',
    'index is read-only',
  ])
  expect(rootCause('Error: Cannot read it.\n    at run (file.ts:1:2)')).toBe('Cannot read it.')
  expect(rootCause('')).toBe('')
})

/**
 * Encodes member metadata as Kafka's `ConnectProtocol` does: the version, the length-prefixed URL and the config
 * offset.
 */
function ofKafkaConnect(url: string): Uint8Array {
  const length = Buffer.alloc(4)
  length.writeInt16BE(2)
  length.writeInt16BE(url.length, 2)
  return Buffer.concat([length, Buffer.from(url), Buffer.alloc(12)])
}

test('workers of Kafka Connect advertise their address', () => {
  expect(parseWorkerUrl(ofKafkaConnect('http://connect-1:8083/'))?.href).toBe('http://connect-1:8083/')
  for (const other of ['', 'file:///etc/passwd', 'http', 'gopher://x'])
    expect(parseWorkerUrl(ofKafkaConnect(other))).toBeNull()
  expect(parseWorkerUrl(new Uint8Array())).toBeNull()
  expect(parseWorkerUrl(new Uint8Array(40).fill(255))).toBeNull()
})

test('a worker is contacted at the host from which it joined, whatever it advertises', () => {
  const coordinator = { host: 'kafka-2' }
  expect(workerHost({ host: '/10.4.1.21' }, coordinator)).toBe('10.4.1.21')
  expect(workerHost({ host: '/::ffff:10.4.1.21' }, coordinator)).toBe('10.4.1.21')
  expect(workerHost({ host: '/127.0.0.1' }, coordinator)).toBe('kafka-2')
})

test('the topology of an application lists its topics, without those that only it uses', () => {
  const nodes = [
    { name: 'a', type: 'read', topic: 'orders' },
    { name: 'b', type: 'write', topic: 'app-by-user' },
    { name: 'c', type: 'write', topic: 'alerts' },
    { name: 'd', type: 'filter' },
  ]
  const description = { parts: [{ nodes }], globalTables: ['rates'], internalTopics: [{ name: 'app-by-user' }] }
  expect(parseTopics(description)).toEqual({ reads: ['orders', 'rates'], writes: ['alerts'] })
  expect(parseTopics(null)).toEqual({ reads: [], writes: [] })
})

test('an untrusted worker address is quoted in the command to copy', () => {
  const [connector] = parseConnectors({ 'search-index': sink })
  const address = { url: new URL('http://connect$(id):8083'), host: null }
  const cluster = { group: 'connect', address, connectors: [] }
  const request = requestFor(snapshot(), { query: { change: 'pause' } })
  const panel = actionPanel({ cluster, connector: connector as ConnectorState, task: null }, request)
  expect(panel?.text).toContain('millrace connector pause search-index --url &#39;http://connect$(id):8083&#39;')
})
