// Measures how a watch reads a cluster with 10,000 topics, 40,000 partitions and 2,000 groups, and for how long it holds up the event loop. The brokers are
// simulated; client, protocol and sockets are real.
// node --expose-gc packages/services/diagnostics/bench/large-cluster.ts, which takes two minutes
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { createClient } from '@millrace/client'
import { ClusterWatch } from '../src/index.ts'

const brokers = new Worker(new URL('./large-brokers.ts', import.meta.url))
const [{ ports }] = (await once(brokers, 'message')) as [{ readonly ports: readonly number[] }]
const client = createClient({ bootstrap: ports.map((port) => `127.0.0.1:${port}`) })
const watch = new ClusterWatch({ client, nodes: null })

const heapMb = (): number => {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed / 1e6
}
const heapBefore = heapMb()

/** The turns of the event loop by the processor time that they take, in milliseconds: other programs on the machine do not count. */
class Turns {
  private readonly times: number[] = []
  private next: NodeJS.Immediate | null = null

  start(): void {
    let before = process.threadCpuUsage()
    const turn = (): void => {
      const { user, system } = process.threadCpuUsage(before)
      if (user + system >= 1_000) this.times.push((user + system) / 1000)
      before = process.threadCpuUsage()
      this.next = setImmediate(turn)
    }
    this.next = setImmediate(turn)
  }

  end(): readonly number[] {
    clearImmediate(this.next ?? undefined)
    return this.times.toSorted((a, b) => b - a)
  }
}

async function nextSnapshot(): Promise<void> {
  const before = watch.snapshot
  while (watch.snapshot === before) await sleep(10)
}

/** The longest turns during a refresh. To look at each turn takes processor time itself, so that it is measured in another one. */
async function longestTurns(): Promise<string> {
  const turns = new Turns()
  turns.start()
  await nextSnapshot()
  const longest = turns.end().slice(0, 5)
  return longest.map((ms) => ms.toFixed(0)).join(', ')
}

watch.start()
process.stdout.write(`first refresh: longest turns of the event loop ${await longestTurns()} ms\n`)
const before = process.threadCpuUsage()
await nextSnapshot()
const { user, system } = process.threadCpuUsage(before)
process.stdout.write(`second refresh: ${((user + system) / 1e6).toFixed(1)} s of processor time\n`)
process.stdout.write(`third refresh: longest turns of the event loop ${await longestTurns()} ms\n`)
const { topics, groups, gaps, findings } = watch.snapshot ?? {}
process.stdout.write(
  `${topics?.size} topics, ${groups?.size} groups, ${findings?.length} findings, ${(heapMb() - heapBefore).toFixed(0)} MB of memory\n`,
)
for (const { message } of findings ?? []) process.stdout.write(`finding: ${message}\n`)
for (const { what, why } of gaps ?? []) process.stdout.write(`gap: ${what}: ${why}\n`)
watch.stop()
await client.close()
await brokers.terminate()
