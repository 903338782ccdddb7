// Checks that a task yields to the event loop often and keeps its commits small, however much work arrives at once.
import { json, text } from '@millrace/client'
import { type App, streams } from '@millrace/streams'
import type { SubTopology } from '../../src/graph/topology.ts'
import { MemoryTopics } from './memory-topics.ts'
import { Random } from './random.ts'
import { SteppedTask } from './stepped-task.ts'

const NOW = Date.UTC(2026, 0)
const MAX_STEPS = 1000

/**
 * Checks a burst of hundreds of asynchronous results, which either queue behind one slow call or all complete at once.
 */
export async function resultBurstFaults(seed: number): Promise<string[]> {
  const random = new Random(seed)
  const [count, ordered, slow] = [random.int(500, 1200), random.chance(0.5), Promise.withResolvers<void>()]
  const results: number[] = []
  const app = streams('bursts')
  const call = async (id: number): Promise<number> => (id === 0 || !ordered ? slow.promise.then(() => id) : id)
  app
    .stream('in', { value: json<number>() })
    .mapAsync(call, { ordered, concurrency: ordered ? random.int(2, 50) : count })
    .peek((id) => void results.push(id))
    .to('out')
  const { step, send, failed } = startTask(app, random)
  send(count)
  for (let left = 100; left > 0; left--) await step()
  slow.resolve()
  for (let left = MAX_STEPS; left > 0 && results.length < count; left--) {
    const before = results.length
    await step()
    if (results.length - before > 200) failed.push(`${results.length - before} results pass without a pause`)
  }
  if (results.length !== count || results.some((id, at) => id !== at)) failed.push(`the results are ${results.join()}`)
  return failed
}

/** Checks that commits stay small when small records create large stored values. */
export async function largeValueFaults(seed: number): Promise<string[]> {
  const random = new Random(seed)
  const value = 'x'.repeat(random.int(50_000, 150_000))
  const count = Math.ceil((50 << 20) / value.length)
  const app = streams('bursts')
  app
    .stream('in')
    .process('large', { state: { value: text }, onRecord: (_, { state }) => state.value.set(value) })
    .to('out')
  const { step, send, failed, topics } = startTask(app, random)
  send(count)
  for (let left = MAX_STEPS; left > 0 && topics.offsets.length === 0; left--) await step()
  const bytes = (topics.offsets[0]?.offset ?? count) * value.length
  if (bytes < 24 << 20 || bytes > 44 << 20) failed.push(`the first commit has ${bytes >> 20} MB of changes`)
  return failed
}

interface StartedTask {
  readonly topics: MemoryTopics
  readonly failed: string[]
  readonly step: () => Promise<unknown>
  /** Appends `count` records. Each has its sequence number as both key and value. */
  readonly send: (count: number) => void
}

/** Starts a task whose commit interval never elapses. */
function startTask(app: App, random: Random): StartedTask {
  const [topology, clock] = [app.topology(), { now: () => NOW }]
  const topics = new MemoryTopics(clock, { random })
  const failed: string[] = []
  const scope = { topology, subTopology: topology.parts[0] as SubTopology, partition: 0, gracePeriods: {} }
  const task = new SteppedTask(
    { ...scope, counts: new Map([['in', 1]]), topics, clock, failed },
    { random, idleMs: 3_600_000, commitInterval: 3_600_000 },
  )
  const send = (count: number): void => {
    for (let id = 0; id < count; id++)
      topics.append({ topic: 'in', partition: 0, key: text.encode(`${id}`), value: json().encode(id), timestamp: NOW })
  }
  return { topics, failed, send, step: () => task.step({ isSlow: false }) }
}
