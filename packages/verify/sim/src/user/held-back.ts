import { type Codec, Draw } from '@millrace/base'
import type { Client } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import type { SimulatedCluster, SimulatedProcess } from './user-workload.ts'

/** The fetch quota that two consumers share, in bytes per second. */
const RATE = 10_000
/** The size of the backlog, in seconds at `RATE`. It exceeds the burst that a quota allows. */
const BACKLOG_SECONDS = 15
const CATCH_UP_MS = 70_000

/**
 * Returns a workload that forces the broker's listener to delay requests. There are no faults, so every request must
 * eventually be executed.
 */
export function heldBackWork(seed: number): (cluster: SimulatedCluster) => Promise<void> {
  const draw = new Draw(new SeededRandom(`held-back/${seed}`))
  return async (cluster) => {
    for (const topic of ['unanswered', 'backlog', 'live']) {
      await cluster.createTopic(topic)
      await cluster.send(topic, 0, 'first')
    }
    await closeAfterSending(cluster, draw)
    const process = cluster.startProcess('readers')
    await process.run(() => shareQuota(process, draw))
  }
}

/**
 * Tests a producer with acks=0 that closes its connection while its compressed batches are still queued in the broker.
 */
async function closeAfterSending(cluster: SimulatedCluster, draw: Draw): Promise<void> {
  const process = cluster.startProcess('sender')
  const count = draw.pick([20, 60])
  const compression = draw.pick<Codec>(['gzip', 'snappy', 'lz4', 'zstd'])
  await process.run(async () => {
    const client = process.client()
    const producer = client.producer({
      acks: 0,
      idempotent: false,
      compression,
      batchBytes: 400_000,
    })
    // Favor large values, because only large batches are decompressed off the event loop.
    const value = 'x'.repeat(draw.pick([1_000, 100_000, 100_000]))
    await Promise.all(Array.from({ length: count }, () => producer.send({ topic: 'unanswered', value })))
    await client.close()
  })
  await cluster.sleep(3_000)
  const written = (await cluster.read('unanswered', 0, 1)).length
  if (written < count)
    throw new Error(`only ${written} of ${count} records with acks=0 and ${compression} were written`)
}

/**
 * Tests two consumers that share a quota. One tails a topic, and the other must be able to use the rest of the quota to
 * read a backlog.
 */
async function shareQuota(process: SimulatedProcess, draw: Draw): Promise<void> {
  const client = process.client()
  const producer = client.producer()
  const batches = draw.pick([1, 50])
  const value = new Uint8Array((RATE * BACKLOG_SECONDS) / batches)
  for (let at = 0; at < batches; at++) await producer.send({ topic: 'backlog', value })
  await client.admin.quotas.alter([{ entity: { clientId: 'shared' }, quotas: { consumer_byte_rate: RATE } }])
  const reader = (): Client => process.client({ clientId: 'shared' })
  void readUpTo(reader(), 'live', Infinity)
  const live = new Uint8Array(RATE / draw.pick([5, 20]))
  let isRead = false
  for (let ms = 0; ; ms += 1_000) {
    if (isRead) return process.kill()
    if (ms === 3_000) void readUpTo(reader(), 'backlog', batches).then(() => (isRead = true))
    if (ms > CATCH_UP_MS)
      throw new Error(`a consumer has not read ${BACKLOG_SECONDS} s of its shared quota in ${ms} ms`)
    await producer.send({ topic: 'live', value: live })
    await process.sleep(1_000)
  }
}

async function readUpTo(client: Client, topic: string, last: number): Promise<void> {
  for await (const { offset } of client.consumer({ assign: [{ topic }] })) if (offset >= last) return
}
