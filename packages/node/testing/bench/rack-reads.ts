// Measures the cross-rack bytes fetched by a group with one member per rack, with and without the `rack` option. Half
// of the records exist at the start, and half are written during the run.
//
// Usage: `node rack-reads.ts [HOST:PORT]`. Without an address, it starts a test cluster.
import { createClient } from '@millrace/client'
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTestCluster } from '../src/index.ts'

const PARTITIONS = 9
const ROUNDS = 50
const ROUND_RECORDS = 900

/** The rack of the consumer that the current async context belongs to. */
const consumerRack = new AsyncLocalStorage<string>()
const sockets: { readonly socket: Socket; readonly rack: string; readonly address: string }[] = []
subscribe('net.client.socket', (message) => {
  const { socket } = message as { readonly socket: Socket }
  const rack = consumerRack.getStore()
  if (rack !== undefined)
    socket.once('connect', () =>
      sockets.push({ socket, rack, address: `${socket.remoteAddress}:${socket.remotePort}` }),
    )
})

const given = process.argv[2]
const cluster = given === undefined ? await createTestCluster({ nodes: 3, racks: ['a', 'b', 'c'] }) : null
const bootstrap = cluster?.bootstrap ?? [given as string]
const client = createClient({ bootstrap, retryTimeoutMs: 120_000 })
await client.admin.waitForBrokers(3)
const { brokers } = await client.admin.describeCluster()
const racks = new Map(brokers.map(({ host, port, rack }) => [`${host}:${port}`, rack ?? '']))

async function write(topic: string): Promise<void> {
  await using producer = client.producer()
  const records = Array.from({ length: ROUND_RECORDS }, (_, at) => ({
    topic,
    partition: at % PARTITIONS,
    value: 'x'.repeat(1_000),
  }))
  for (let round = 0; round < ROUNDS; round++) await Promise.all([producer.sendAll(records), sleep(100)])
}

async function measure(name: 'without' | 'with'): Promise<void> {
  const topic = `${name}-rack-${Date.now()}`
  // Rotate the replicas, so that the partitions in each member's range have their leaders in different racks.
  const assignments = Array.from({ length: PARTITIONS }, (_, at) =>
    brokers.map((_, turn) => brokers[(at + turn) % brokers.length]?.id as number),
  )
  await client.admin.createTopic({ name: topic, assignments })
  await write(topic)
  const read = new Set<string>()
  const members = [...racks.values()].map((rack) =>
    consumerRack.run(rack, () => {
      const member = createClient({ bootstrap, ...(name === 'with' && { rack }) })
      const consumer = member.consumer({ group: topic, topics: [topic], protocol: 'classic', assignor: 'range' })
      void consumer.run(({ partition, offset }) => void read.add(`${partition}/${offset}`))
      return member
    }),
  )
  await write(topic)
  while (read.size < 2 * ROUNDS * ROUND_RECORDS) await sleep(50)
  await Promise.all(members.map((member) => member.close()))
  const all = sockets.splice(0)
  const bytes = (some: typeof all): number => some.reduce((sum, { socket }) => sum + socket.bytesRead, 0)
  const across = bytes(all.filter(({ rack, address }) => racks.get(address) !== rack))
  process.stdout.write(
    `${name} rack: ${across} of ${bytes(all)} bytes crossed racks (${((100 * across) / bytes(all)).toFixed(3)} %)\n`,
  )
  await client.admin.deleteTopic(topic)
}

await measure('without')
await measure('with')
await client.close()
await cluster?.close()
