import type { Timers } from '@millrace/base'
import type { Exchange } from './exchange.ts'

type Requester = Pick<Exchange, 'finished' | 'connection'>

interface Job {
  readonly exchange: Requester
  readonly steps: Iterator<void, void>
}

/**
 * Builds large responses incrementally, one step per event loop turn. Responses of similar size share a queue and are
 * built one at a time, so neither turn length nor memory grows with the number of clients. The queues are served
 * round-robin, so a small response does not wait behind listings of a whole cluster.
 */
export class LongResponses {
  private readonly timers: Timers
  /**
   * The non-empty job queues, keyed by the logarithm of the job size. The queues are served in the map's iteration
   * order, and the jobs of a queue in arrival order. A connection has at most one job.
   */
  private readonly queues = new Map<number, Set<Job>>()

  constructor(timers: Timers) {
    this.timers = timers
  }

  /**
   * Queues a job whose last step sends the response. `work` estimates its size, in any unit. The caller must hold back
   * the connection's later requests.
   */
  add(exchange: Requester, steps: Iterator<void, void>, work: number): void {
    if (this.queues.size === 0) this.timers.after(0, this.step)
    const size = Math.ceil(Math.log2(work))
    this.queues.set(size, (this.queues.get(size) ?? new Set<Job>()).add({ exchange, steps }))
  }

  private readonly step = (): void => {
    const [size, jobs] = this.queues.entries().next().value as [number, Set<Job>]
    advanceFirst(jobs)
    this.queues.delete(size)
    if (jobs.size > 0) this.queues.set(size, jobs)
    if (this.queues.size > 0) this.timers.after(0, this.step)
  }
}

/** Runs one step of the first job whose client is still connected. */
function advanceFirst(jobs: Set<Job>): void {
  for (const job of jobs) {
    const { exchange, steps } = job
    if (exchange.finished) {
      jobs.delete(job)
      continue
    }
    // Start with true, so that the job is also removed if the step throws.
    let isDone = true
    exchange.connection.guard(() => void (isDone = steps.next().done === true))
    if (isDone) jobs.delete(job)
    return
  }
}
