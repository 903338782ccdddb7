// Measures what a light producer notices of a fault. Every node leads two of its six partitions.
import { setTimeout as sleep } from 'node:timers/promises'
import { PROBE } from './loads.ts'
import type { MeasuredCluster } from './measured-cluster.ts'

const HEALTHY_SECONDS = 6
/** The sickness outlasts Kafka's `replica.lag.time.max.ms`. */
const SICK_SECONDS = 40
const PAUSE_MS = 1_000
const CYCLE_SECONDS = 2

/** Kills a node, and returns the longest time in seconds that a record waited for its acknowledgment. */
export async function killNode(cluster: MeasuredCluster, id: number): Promise<number> {
  await cluster.window(PROBE, HEALTHY_SECONDS)
  const killing = sleep(1_000).then(() => cluster.processes.node(id).kill('SIGKILL'))
  const [{ samples }] = await Promise.all([cluster.window(PROBE, 3), killing])
  return Math.max(...samples.map(([, latencyMs]) => latencyMs)) / 1_000
}

/** Pauses a node half of the time. Returns the highest latency of each cycle, by the seconds since the first pause. */
export async function sickenNode(
  cluster: MeasuredCluster,
  id: number,
): Promise<readonly (readonly [second: number, latencyMs: number])[]> {
  const pause = async (): Promise<void> => {
    await sleep(HEALTHY_SECONDS * 1_000 + 100)
    for (let second = 0; second < SICK_SECONDS; second += CYCLE_SECONDS)
      for (const signal of ['SIGSTOP', 'SIGCONT']) {
        process.kill(cluster.processes.node(id).pid, signal)
        await sleep(PAUSE_MS)
      }
  }
  const [{ samples }] = await Promise.all([cluster.window(PROBE, HEALTHY_SECONDS + SICK_SECONDS), pause()])
  const cycles = Map.groupBy(samples, ([dueMs]) => Math.floor(dueMs / 1_000 / CYCLE_SECONDS))
  return Array.from({ length: (HEALTHY_SECONDS + SICK_SECONDS) / CYCLE_SECONDS }, (_, cycle) => [
    cycle * CYCLE_SECONDS - HEALTHY_SECONDS,
    Math.max(...(cycles.get(cycle) ?? []).map(([, latencyMs]) => latencyMs)),
  ])
}
