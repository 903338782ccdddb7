// The things that happen on a healthy cluster, in the order in which they run.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Client } from '@millrace/client'

const LARGE_RECORDS = 1_800_000
const WIDE_PARTITIONS = 2_000
const RECORDS_PER_CALL = 5_000
const API_VERSIONS = request(18, 0)
/** A null array of topics asks for all of them. */
const ALL_METADATA = request(3, 1, Buffer.from([0xff, 0xff, 0xff, 0xff]))

export interface Site {
  readonly client: Client
  /** The port of one node. */
  readonly port: number
}

export interface RoutineEvent {
  readonly title: string
  /** How long the producer is measured, which includes the background work that the event leaves. */
  readonly seconds: number
  /** Runs before the measurement. */
  readonly prepare?: (site: Site) => Promise<void>
  readonly run: (site: Site) => Promise<void>
}

export const EVENTS: readonly RoutineEvent[] = [
  { title: 'Nothing', seconds: 10, run: async () => {} },
  {
    title: 'Retention of 1.8 GB',
    seconds: 20,
    prepare: ({ client }) => createLarge(client, 'expires'),
    run: ({ client }) => client.admin.alterTopicConfigs('expires', { 'retention.ms': '1000' }),
  },
  {
    title: 'Deleting a topic of 1.8 GB',
    seconds: 20,
    prepare: ({ client }) => createLarge(client, 'large'),
    run: ({ client }) => client.admin.deleteTopic('large'),
  },
  { title: '2,000 new connections', seconds: 8, run: ({ port }) => connectAll(port, 2_000, API_VERSIONS) },
  {
    title: 'Creating 2,000 partitions',
    seconds: 15,
    run: ({ client }) => client.admin.createTopic({ name: 'wide', partitions: WIDE_PARTITIONS, replicationFactor: 3 }),
  },
  {
    title: 'Their first writes',
    seconds: 15,
    run: ({ client }) => fill(client, 'wide', { records: 20_000, recordBytes: 100 }),
  },
  { title: '200 requests for all metadata', seconds: 8, run: ({ port }) => connectAll(port, 200, ALL_METADATA) },
  { title: 'Deleting those partitions', seconds: 15, run: ({ client }) => client.admin.deleteTopic('wide') },
]

async function createLarge(client: Client, name: string): Promise<void> {
  const configs = { 'retention.bytes': '-1', 'segment.bytes': `${512 << 20}` }
  await client.admin.createTopic({ name, partitions: 3, replicationFactor: 3, configs })
  await fill(client, name, { records: LARGE_RECORDS, recordBytes: 1_000 })
}

async function fill(client: Client, topic: string, size: { records: number; recordBytes: number }): Promise<void> {
  await using producer = client.producer({ lingerMs: 50 })
  const value = Buffer.alloc(size.recordBytes, 'v')
  for (let sent = 0; sent < size.records; sent += RECORDS_PER_CALL)
    await producer.sendAll(Array.from({ length: RECORDS_PER_CALL }, (_, at) => ({ topic, key: `${sent + at}`, value })))
}

/** Many clients connect to one node and send a request at once, as after a deployment. */
async function connectAll(port: number, count: number, message: Buffer): Promise<void> {
  using sockets = new DisposableStack()
  const connected = []
  for (let number = 0; number < count; number++) {
    const socket = sockets.adopt(connect(port, '127.0.0.1'), (opened) => opened.destroy())
    await once(socket, 'connect')
    connected.push(socket)
  }
  for (const socket of connected) socket.write(message)
  await Promise.all(connected.map((socket) => once(socket, 'data')))
}

/** Encodes a request with an empty client ID. */
function request(apiKey: number, version: number, body: Buffer = Buffer.alloc(0)): Buffer {
  const header = Buffer.alloc(14)
  header.writeInt32BE(header.length - 4 + body.length)
  header.writeInt16BE(apiKey, 4)
  header.writeInt16BE(version, 6)
  return Buffer.concat([header, body])
}
