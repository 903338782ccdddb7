// Produces to a topic and tails it. This runs on its own thread, so that the clients replaying old records cannot block
// it. Responds to `report` with the latencies since the last message.
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { createClient } from '@millrace/client'
import { type Filled, PARTITIONS, RECORD_BYTES } from './fill.ts'

const INTERVAL_MS = 10

const { bootstrap, topic, records } = workerData as Filled & { readonly bootstrap: string[] }
const client = createClient({ bootstrap })
const producer = client.producer()
const latencies: number[] = []
/** The send times of the records that are not read yet, oldest first. */
const unread = new Set<number>()
let sent = 0

setInterval(() => {
  const value = Buffer.alloc(RECORD_BYTES)
  value.writeDoubleBE(performance.now())
  unread.add(value.readDoubleBE())
  void producer.send({ topic, partition: sent++ % PARTITIONS.length, value })
}, INTERVAL_MS)

/**
 * Waits for all records sent before `untilMs` to arrive, then reports the latencies. Reporting earlier could omit the
 * slowest records.
 */
async function report(untilMs: number): Promise<void> {
  while ((unread.values().next().value ?? Infinity) < untilMs) await sleep(INTERVAL_MS)
  parentPort?.postMessage(latencies.splice(0), [])
}
parentPort?.on('message', (command) => {
  if (command === 'reset') latencies.length = 0
  else void report(performance.now())
})

const assign = PARTITIONS.map((partition) => ({ topic, partition, from: { offset: records } }))
for await (const { value, partition, offset } of client.consumer({ assign })) {
  const sentMs = Buffer.from(value ?? []).readDoubleBE()
  if (!unread.delete(sentMs)) throw new Error(`offset ${offset} of partition ${partition} has an unexpected record`)
  latencies.push(performance.now() - sentMs)
}
