// Usage: small-producer.ts BOOTSTRAP
// The producer whose latency is measured. It has a process of its own, so that no neighbour's client delays it.
import { createClient } from '@millrace/client'

/** A command for the producer. Each response is a list of latencies, which is empty except after `stop`. */
export type ProducerCommand = { readonly name: 'warm-up' | 'start' | 'stop'; readonly topic: string }

const INTERVAL_MS = 10
const WARM_UP_MS = 3000
const VALUE = 'v'.repeat(100)
/**
 * Warm-up data that grows two journal files to full size. The small records alone would need three minutes for that.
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
  // A send does not wait for the previous one, so a stall counts for every record that it delays.
  if (name === 'start') timer = setInterval(() => sends.push(timeSend(topic)), INTERVAL_MS)
  else await warmUp(topic)
  return []
}

process.on('message', (command) => void run(command as ProducerCommand).then((response) => process.send?.(response)))
process.on('disconnect', () => process.exit())
