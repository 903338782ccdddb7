import type { Draw } from '@millrace/base'
import type { FaultTarget, Link, Mix, PlannedFault, ProcessNode } from '@millrace/chaos'
import type { TestServer } from '@millrace/test-servers'

type Fault = Pick<PlannedFault, 'kind'> & Partial<PlannedFault>

/** Returns a step of a schedule with these faults. They begin at once, unless they have `fromMs`. */
export function step(...faults: readonly Fault[]): Mix {
  const planned = faults.map((fault) => ({ fromMs: 0, forMs: 0, nodes: [], ...fault }))
  return { lengthMs: 0, needsSync: false, faults: planned }
}

/** `inject` begins and heals the fault, and resolves with whether its effect was observed. */
export function custom(name: string, inject: (signal: AbortSignal) => Promise<boolean>): Mix {
  return step({ kind: 'custom', name, inject })
}

/** Kills nodes, and starts them again when `during` has resolved. */
export function whileKilled(nodes: readonly ProcessNode[], during: () => Promise<unknown>): Mix {
  return custom(`kill: node ${nodes.map(({ id }) => id).join(', ')}`, async () => {
    const wereRunning = nodes.every(({ running }) => running)
    await Promise.all(nodes.map((node) => node.kill()))
    try {
      await during()
    } finally {
      await Promise.all(nodes.map((node) => node.start()))
    }
    return wereRunning
  })
}

export function bothWays(one: number, other: number): Link[] {
  return [
    { from: one, to: other },
    { from: other, to: one },
  ]
}

/** Lets a schedule kill a database or an S3 server as it does a worker. */
export function asWorker(server: TestServer): FaultTarget {
  const cannotPause = (): Promise<void> => Promise.reject(new Error('a test server cannot be paused'))
  const kill = (): Promise<void> => server.kill().then(() => void (target.running = false))
  const start = (): Promise<void> => server.start().then(() => void (target.running = true))
  const target = { running: true, start, kill, stop: kill, pause: cannotPause, resume: cannotPause }
  return target
}

/** How many workers and brokers fail together. All combinations are used before any is repeated. */
const COMBINATIONS = [
  ['kill', 1, 0],
  ['kill', 0, 1],
  ['kill', 1, 1],
  ['kill', Infinity, 0],
  ['kill', 1, 2],
  ['pause', 1, 0],
  ['pause', 1, 1],
] as const

export interface RandomFaultsOptions {
  readonly workers: number
  /** The minimum duration of a worker's pause. */
  readonly sessionMs: number
  /** What happens to a worker instead of a pause. */
  readonly pause?: 'pause' | 'kill'
}

/** Endlessly kills and pauses workers, and kills some of three brokers. */
export function* randomFaults(draw: Draw, options: RandomFaultsOptions): Generator<Mix, never> {
  const some = <T>(count: number, from: readonly T[]): T[] => {
    const rest = [...from]
    return from.slice(0, count).flatMap(() => rest.splice(draw.between(0, rest.length - 1), 1))
  }
  for (;;)
    for (const [kind, workerCount, brokerCount] of some(Infinity, COMBINATIONS)) {
      const forMs = kind === 'pause' ? options.sessionMs + draw.between(1_000, 4_000) : draw.between(200, 4_000)
      const times = { fromMs: draw.between(1_000, 6_000), forMs }
      const [workers, nodes] = [some(workerCount, [...Array(options.workers).keys()]), some(brokerCount, [1, 2, 3])]
      const faults: Fault[] = []
      if (workers.length > 0)
        faults.push({ kind: kind === 'pause' ? (options.pause ?? kind) : kind, workers, ...times })
      if (nodes.length > 0) faults.push({ kind: 'kill', nodes, ...times })
      yield step(...faults)
    }
}
