import { type Done, type Draw, IoError, LIMITS, type Timer, type Timers } from '@millrace/base'

/**
 * A sequence of asynchronous calls, written without promises so that the simulator can schedule it. A failed call
 * throws its `IoError`.
 */
export type Task<T> = Generator<(done: Done<unknown>) => void, T, unknown>

/** Waits for a callback-style call, which may complete synchronously. */
export function* call<T = void>(start: (done: Done<T>) => void): Task<T> {
  return (yield start) as T
}

/**
 * Runs a task until it returns or throws an `IoError`. To abort the task, make `stopped` return an error. All of the
 * task's calls then fail with that error.
 */
export function runTask<T>(task: Task<T>, done: Done<T>, stopped?: () => IoError | null): void {
  let outcome: { error: IoError | null; value: unknown } | null = null
  let isRunning = false
  const resume: Done<unknown> = (error, value) => {
    outcome = { error, value }
    if (isRunning) return
    isRunning = true
    while (outcome !== null) {
      const step = advance(task, stopped?.() ?? outcome.error, outcome.value)
      outcome = null
      if (step instanceof IoError) return done(step, undefined as T)
      if (step.done === true) return done(null, step.value)
      step.value(resume)
    }
    isRunning = false
  }
  resume(null, undefined)
}

function advance<T>(task: Task<T>, error: IoError | null, value: unknown): ReturnType<Task<T>['next']> | IoError {
  try {
    return error === null ? task.next(value) : task.throw(error)
  } catch (thrown) {
    if (thrown instanceof IoError) return thrown
    throw thrown
  }
}

export interface TaskQueueOptions {
  readonly parallel: number
  /** The name of what the tasks read from, for error messages. */
  readonly source: string
  /**
   * Whether to extend a waiting task's deadline as long as the queue keeps moving. A timeout then indicates a hung
   * source, not just a long queue.
   */
  readonly renewsDeadline?: boolean
  /**
   * If set, tasks run in random order. Otherwise, if a caller keeps queuing more tasks than can finish in time, the
   * same tasks would always time out.
   */
  readonly draw?: Draw
}

/** Runs tasks in order, with limited concurrency. No task starts or finishes synchronously inside `run`. */
export class TaskQueue {
  private readonly timers: Timers
  private readonly options: TaskQueueOptions
  private readonly queued = new Set<() => void>()
  private readonly deadlines = new Set<Timer>()
  private running = 0
  private started = 0
  private isStopped = false

  constructor(timers: Timers, options: TaskQueueOptions) {
    this.timers = timers
    this.options = options
  }

  /**
   * Queues a task. Fails with EAGAIN if the queue is full, or after `timeoutUs`. A timed-out task keeps its slot until
   * its current call ends.
   */
  run<T>(task: Task<T>, timeoutUs: number, done: Done<T>): void {
    if (this.isStopped) return
    const isFull = this.queued.size >= LIMITS.remoteQueueEntries
    let expired: IoError | null = null
    let deadline: Timer
    const progress = (): number => (this.queued.has(start) ? this.started : Number.POSITIVE_INFINITY)
    const setDeadline = (): void => {
      const before = progress()
      deadline = this.timers.after(isFull ? 0 : timeoutUs, () => {
        this.deadlines.delete(deadline)
        if (this.options.renewsDeadline === true && progress() > before) return setDeadline()
        this.queued.delete(start)
        const reason = isFull ? 'too many reads are waiting' : `no result within ${timeoutUs / 1000} ms`
        expired = new IoError('EAGAIN', this.options.source, reason)
        done(expired, undefined as T)
      })
      this.deadlines.add(deadline)
    }
    const ended: Done<T> = (error, value) => {
      deadline.cancel()
      this.running--
      this.startNext()
      if (this.deadlines.delete(deadline)) done(error, value)
    }
    const start = (): void => {
      if (!this.isStopped) runTask(task, ended, () => expired)
    }
    if (!isFull) this.queued.add(start)
    this.startNext()
    setDeadline()
  }

  /** Stops the queue. No callback runs afterwards. */
  stop(): void {
    this.isStopped = true
    for (const deadline of this.deadlines) deadline.cancel()
    this.deadlines.clear()
    this.queued.clear()
  }

  private startNext(): void {
    const { parallel, draw } = this.options
    const [first] = this.queued
    if (first === undefined || this.running >= parallel) return
    const start = draw?.pick([...this.queued]) ?? first
    this.queued.delete(start)
    this.running++
    this.started++
    this.timers.after(0, start)
  }
}
