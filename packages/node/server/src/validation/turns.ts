import { getOrInsert, type Timer, type World } from '@millrace/base'
import { currentUsage } from './interruptible.ts'

/** After a slow turn, other slow turns wait this many times its CPU time. */
const REST_FACTOR = 3

/** The turns of each client, in the order in which the clients are served. */
type Lane = Map<string, (() => void)[]>

/**
 * Shares the thread of the validation process. Clients take turns. Batches that have proved slow share a second lane,
 * which gets at most a quarter of a core, however many connections or client IDs their writers use.
 */
export class Turns {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly fast: Lane = new Map()
  private readonly slow: Lane = new Map()
  private restsUntilUs = 0
  private timer: Timer | null = null
  private isClosed = false

  constructor(world: Turns['world']) {
    this.world = world
  }

  /** Runs `work` when it is the client's turn. */
  take<T>({ client, isSlow }: { readonly client: string; readonly isSlow: boolean }, work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      getOrInsert(isSlow ? this.slow : this.fast, client, () => []).push(() => {
        try {
          resolve(work())
        } catch (error) {
          reject(error)
        }
      })
      this.schedule()
    })
  }

  /** Runs no further turns. */
  close(): void {
    this.isClosed = true
    this.timer?.cancel()
  }

  private schedule(): void {
    const { clock, timers } = this.world
    this.timer?.cancel()
    if (this.isClosed || this.fast.size + this.slow.size === 0) return
    const waitUs = this.fast.size > 0 ? 0 : Math.max(0, Math.ceil(this.restsUntilUs - clock.monotonicUs()))
    this.timer = timers.after(waitUs, () => this.next())
  }

  private next(): void {
    const { clock } = this.world
    if (this.slow.size > 0 && clock.monotonicUs() >= this.restsUntilUs) {
      const { cpuMs } = currentUsage()
      runFirst(this.slow)
      this.restsUntilUs = clock.monotonicUs() + REST_FACTOR * 1000 * (currentUsage().cpuMs - cpuMs)
    } else runFirst(this.fast)
    this.schedule()
  }
}

function runFirst(lane: Lane): void {
  const [first] = lane
  if (first === undefined) return
  const [client, turns] = first
  const turn = turns.shift()
  lane.delete(client)
  if (turns.length > 0) lane.set(client, turns)
  turn?.()
}
