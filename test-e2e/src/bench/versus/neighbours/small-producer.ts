// Usage: small-producer.ts BOOTSTRAP
// The producer whose latency is measured. It runs in a separate process, so that the clients of the competing workloads
// cannot delay it.
import { createClient } from '@millrace/client'

/** A command for the producer. Each response is a list of latencies, which is empty except after `stop`. */
export type ProducerCommand = { readonly name: 'warm-up' | 'start' | 'stop'; readonly topic: string }

const INTERVAL_MS = 10
const WARM_UP_MS = 3000
const VALUE = 'v'.repeat(100)
/**
 * Bulk data for the warm-up, enough to fill two files of the node's write-ahead journal. With the producer's usual
 * small records, that would take three minutes.
 */
const FILL = { bytes: 64 * 2 ** 20, value: 'v'.repeat(90_000) }

const producer = createClient({ bootstrap: process.argv.slice(2) }).producer({ lingerMs: 0 })
const sends: Promise<number>[] = []
let timer: NodeJS.Timeout | undefined

async function timeSend(topic: string): Promise<number> {
  const startMs = performance.now()
  await producer.send({ topic, value: VALUE })
  return performance.now() - startMs
}

async function warmUp(topic: string): Promise<void> {
  for (let sent = 0; sent < FILL.bytes; sent += FILL.value.length) await producer.send({ topic, value: FILL.value })
  for (const endMs = performance.now() + WARM_UP_MS; performance.now() < endMs;) await timeSend(topic)
}

async function run({ name, topic }: ProducerCommand): Promise<readonly number[]> {
  clearInterval(timer)
  if (name === 'stop') return Promise.all([...sends.splice(0), timeSend(topic)])
  // Send on a timer, without waiting for the previous send. A stall then shows up in the latency of every record that
  // is due during the stall.
  if (name === 'start') timer = setInterval(() => sends.push(timeSend(topic)), INTERVAL_MS)
  else await warmUp(topic)
  return []
}

process.on('message', (command) => void run(command as ProducerCommand).then((response) => process.send?.(response)))
process.on('disconnect', () => process.exit())
