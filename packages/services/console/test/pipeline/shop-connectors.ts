import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { finding, group, topic } from '../snapshot.ts'

interface DrawnConnector {
  readonly class: string
  readonly type: 'source' | 'sink'
  readonly topics: readonly string[]
  readonly config?: Readonly<Record<string, string>>
  readonly states: readonly string[]
}

const TRACE = [
  'Error: Cannot read the password for https://search-1:9200.',
  '    at connect (/opt/connect/search.js:12:9)',
  'Caused by: Error: /etc/millrace/secrets.properties does not exist on connect-3.',
  '    at read (/opt/connect/secrets.js:40:3)',
].join('\n')

const CONNECTORS: Readonly<Record<string, DrawnConnector>> = {
  'shop-db': {
    class: 'millrace-postgres-source',
    type: 'source',
    topics: ['shop.public.products', 'shop.public.customers'],
    config: { 'database.dbname': 'shop' },
    states: ['RUNNING'],
  },
  warehouse: { class: 'mysql-source', type: 'source', topics: ['warehouse.shipments'], states: ['RUNNING'] },
  'search-index': {
    class: 'OpenSearchSinkConnector',
    type: 'sink',
    topics: ['shop.public.products'],
    states: ['RUNNING', 'FAILED', 'RUNNING'],
  },
  archive: {
    class: 'S3SinkConnector',
    type: 'sink',
    topics: ['page-views', 'warehouse.shipments'],
    config: { 's3.bucket.name': 'shop-archive' },
    states: ['RUNNING', 'PAUSED', 'RUNNING', 'RUNNING'],
  },
  'reporting-db': { class: 'JdbcSinkConnector', type: 'sink', topics: ['revenue-per-hour'], states: ['RUNNING'] },
}

export interface DrawnWorker {
  readonly url: string
  /** The modifying requests that the worker has received. */
  readonly changes: readonly string[]
  close(): void
}

/** Starts a fake worker with the connectors of the sample shop. */
export async function startDrawnWorker(): Promise<DrawnWorker> {
  const changes: string[] = []
  const server = createServer(({ method = '', url = '' }, answer) => {
    if (method !== 'GET') {
      changes.push(`${method} ${url}`)
      answer.writeHead(204).end()
      return
    }
    const [, name = ''] = /^\/connectors\/([^/]+)\/topics$/.exec(url) ?? []
    answer.setHeader('content-type', 'application/json')
    answer.end(JSON.stringify(name === '' ? allConnectors() : { [name]: { topics: CONNECTORS[name]?.topics ?? [] } }))
  })
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  return { url: `http://127.0.0.1:${port}`, changes, close: () => void server.close() }
}

export function allConnectors(): object {
  return Object.fromEntries(
    Object.entries(CONNECTORS).map(([name, { class: className, type, topics, config, states }]) => {
      const tasks = states.map((state, id) => ({
        id,
        state,
        worker_id: `connect-${1 + ((id * 2) % 3)}:8083`,
        ...(state === 'FAILED' && { trace: TRACE }),
      }))
      const named = type === 'sink' ? { topics: topics.join() } : {}
      return [
        name,
        {
          status: { name, connector: { state: 'RUNNING', worker_id: 'connect-1:8083' }, tasks, type },
          info: { name, type, config: { 'connector.class': className, ...named, ...config } },
        },
      ]
    }),
  )
}

/** The stored topologies of the sample applications `fraud` and `revenue`. */
export const TOPOLOGIES = {
  fraud: { reads: ['shop.public.customers', 'payments', 'orders'], writes: ['fraud-alerts'] },
  revenue: { reads: ['orders'], writes: ['revenue-per-hour'] },
} as const

export function topologyRecord({ reads, writes }: { reads: readonly string[]; writes: readonly string[] }): object {
  const nodes = [
    ...reads.map((name) => ({ type: 'read', topic: name })),
    ...writes.map((name) => ({ type: 'write', topic: name })),
  ]
  return { parts: [{ nodes }], globalTables: [], internalTopics: [] }
}

/** Adds the topics and groups of the sample pipeline to the shop's snapshot. */
export function withPipeline(shop: ClusterSnapshot): ClusterSnapshot {
  const speeds = {
    'shop.public.products': 2_000,
    'shop.public.customers': 1_000,
    payments: 8_000,
    'fraud-alerts': 100,
    'revenue-per-hour': 100,
    'warehouse.shipments': 1_000,
    'fraud-topology': 0,
    'revenue-topology': 0,
  }
  const topics = Object.entries(speeds).map(([name, writtenPerSecond]) => topic(name, { writtenPerSecond }))
  const streams = { protocolType: 'streams', type: 'classic' } as const
  const groups = [
    group('fraud', { ...streams, members: 6, behindMs: 48_000 }),
    group('revenue', { ...streams, members: 12 }),
    group('support-desk', { topics: ['fraud-alerts'] }),
    group('connect-search-index', {
      topics: ['shop.public.products'],
      behindMs: 12 * 60_000,
      because: 'task 1 has failed',
    }),
    group('connect-archive', { topics: ['page-views'], behindMs: 5_000 }),
  ]
  const failed = finding({
    kind: 'task-failed',
    message: 'Task 1 of connector search-index has failed: the password file does not exist.',
    brief: 'task 1 has failed',
    severity: 'problem',
    subject: { type: 'connector', name: 'search-index' },
    sinceMs: shop.takenMs - 12 * 60_000,
  })
  return {
    ...shop,
    topics: new Map([...shop.topics, ...topics.map((state) => [state.name, state] as const)]),
    groups: new Map([...shop.groups, ...groups.map((state) => [state.name, state] as const)]),
    findings: [...shop.findings, failed],
  }
}
