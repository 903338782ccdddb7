import { setTimeout as sleep } from 'node:timers/promises'
import type { PartitionMetadata } from '@millrace/client'
import type { RideCompany } from './company.ts'
import { POSITIONS } from './topics.ts'

/** The nodes of a cluster, each of which can be killed. */
export interface KillableNodes {
  killNode(id: number): Promise<void>
  startNode(id: number): void
}

export interface FaultOptions {
  readonly company: RideCompany
  readonly nodes: KillableNodes
  /** The time before each step. */
  readonly pauseMs: number
  /** Reports what happens, and which page of the console shows it. */
  readonly say: (text: string, page?: string) => void
  readonly signal: AbortSignal
}

const POLL_INTERVAL_MS = 50

/**
 * Kills a broker and starts it again, and then does the same with the service `arrival`. Rejects with an `AbortError`
 * when the signal is aborted.
 */
export async function injectFaults(options: FaultOptions): Promise<void> {
  const node = await killBroker(options)
  await startBroker(options, node)
  await stopArrival(options)
  await startArrival(options)
  options.say('All faults have been injected. The ride company keeps running until you stop it.')
}

async function killBroker({ company, nodes, pauseMs, say, signal }: FaultOptions): Promise<number> {
  await sleep(pauseMs, undefined, { signal })
  const partitions = await company.partitions()
  const node = partitions.find(({ leader }) => leader >= 0)?.leader ?? 1
  const led = partitions.filter(({ leader }) => leader === node).length
  say(
    `Node ${node} is killed. It leads ${led} of the ${partitions.length} partitions with positions. Their producers wait.`,
    `/topics/${POSITIONS}`,
  )
  company.deliveries.slowestMs.fault.take()
  const since = performance.now()
  await nodes.killNode(node)
  const isLed = ({ leader, isr }: PartitionMetadata): boolean => leader >= 0 && leader !== node && !isr.includes(node)
  const after = await untilAll(company, isLed, signal)
  const isr = [...new Set(after.flatMap((partition) => partition.isr))].sort((a, b) => a - b)
  say(
    `After ${secondsSince(since)} the nodes ${isr.join(' and ')} lead all partitions, and are their in-sync replicas.`,
  )
  return node
}

async function startBroker({ company, nodes, pauseMs, say, signal }: FaultOptions, node: number): Promise<void> {
  await sleep(pauseMs, undefined, { signal })
  const slowest = (company.deliveries.slowestMs.fault.take() / 1_000).toFixed(1)
  say(`Since the kill, no position took longer than ${slowest} s to be acknowledged. Node ${node} restarts.`)
  const since = performance.now()
  nodes.startNode(node)
  await untilAll(company, ({ isr }) => isr.includes(node), signal)
  say(`After ${secondsSince(since)} node ${node} has caught up, and is in sync in all partitions.`)
}

async function stopArrival({ company, pauseMs, say, signal }: FaultOptions): Promise<void> {
  await sleep(pauseMs, undefined, { signal })
  await company.stopReader('arrival')
  say('The service arrival was stopped. Its lag grows; dispatch and surge do not notice.', '/groups/arrival')
}

async function startArrival({ company, pauseMs, say, signal }: FaultOptions): Promise<void> {
  await sleep(pauseMs, undefined, { signal })
  const missed = company.deliveries.acknowledged - company.tallies.arrival.read
  say(`The service arrival restarts, ${missed.toLocaleString('en')} positions behind.`)
  const since = performance.now()
  const end = company.deliveries.acknowledged
  company.startReader('arrival')
  while (company.tallies.arrival.read < end) await sleep(POLL_INTERVAL_MS, undefined, { signal })
  say(`After ${secondsSince(since)} it has caught up.`)
}

async function untilAll(
  company: RideCompany,
  isReached: (partition: PartitionMetadata) => boolean,
  signal: AbortSignal,
): Promise<readonly PartitionMetadata[]> {
  for (;;) {
    const partitions = await company.partitions().catch(() => [])
    if (partitions.length > 0 && partitions.every(isReached)) return partitions
    await sleep(POLL_INTERVAL_MS, undefined, { signal })
  }
}

function secondsSince(since: number): string {
  return `${((performance.now() - since) / 1_000).toFixed(1)} s`
}
