import { LIMITS, type Timer, type Timers } from '@millrace/base'

/** A unit of work that needs exclusive access to the controller's state. */
export interface Task {
  /**
   * Does a bounded amount of work, and returns whether more remains. The rest runs in a later event loop turn, before
   * any other task.
   */
  run(): boolean
  /** Called instead of `run` if the controller resigns. */
  dropped(): void
  /** The memory that the task uses while it is queued, in bytes. */
  readonly bytes: number
}

/** The queue that a task belongs to. Urgent tasks run before all tasks that have not started. */
export type TaskKind = 'urgent' | 'broker' | 'client'

export interface DecisionQueueDeps {
  readonly timers: Timers
  /** Returns a running total of the work done: partitions visited plus metadata records applied. */
  work(): number
  /** Whether an unfinished task must pause until `resume` is called. */
  mustWait(): boolean
}

/**
 * Runs the controller's tasks one at a time, limiting the work per event loop turn so that timers and I/O are not
 * delayed. If the queue is empty, as is usual in a small cluster, a task runs immediately.
 *
 * Tasks of the same kind run in order. When broker and client tasks are both waiting, each kind gets half of the work.
 * In a single queue, a topic creation could be stuck behind the shutdown requests of a whole rack.
 */
export class DecisionQueue {
  /** The bytes of the waiting tasks. */
  bytes = 0
  private readonly deps: DecisionQueueDeps
  /** The task in progress, and the follow-up tasks that it has added. */
  private readonly begun: Task[] = []
  private readonly waiting: Readonly<Record<TaskKind, Task[]>> = { urgent: [], broker: [], client: [] }
  /** The kind of the task that began last. */
  private kind: TaskKind = 'broker'
  /** The work done for each kind since the broker queue or the client queue was last empty. */
  private readonly served: Record<TaskKind, number> = { urgent: 0, broker: 0, client: 0 }
  private isRunning = false
  /** The work counter at the start of this event loop turn, or null if nothing has run in it yet. */
  private turnStart: number | null = null
  private tasksInTurn = 0
  private next: Timer | null = null
  private ended = false

  constructor(deps: DecisionQueueDeps) {
    this.deps = deps
  }

  /** Whether a task that is added now has to wait. */
  get isBusy(): boolean {
    return this.isRunning || this.hasTasks || this.isTurnFull
  }

  add(task: Task, kind: TaskKind = 'broker'): void {
    if (this.ended) return task.dropped()
    const { isBusy } = this
    this.bytes += task.bytes
    this.waiting[kind].push(task)
    if (!isBusy) this.run(this.take())
  }

  /** Adds a task that runs directly after the current one. If no task is running, this is the same as `add`. */
  follow(task: Task, { mayRunNow }: { readonly mayRunNow: boolean }): void {
    if (!this.isRunning || this.ended) return this.add(task)
    if (mayRunNow && this.begun.length === 0) this.step(task)
    else this.begun.push(task)
  }

  /** Schedules the queue to continue in the next event loop turn, if it has runnable tasks. */
  resume(): void {
    if (this.ended || this.next !== null || !this.hasTasks || this.isBlocked) return
    this.next = this.deps.timers.after(0, () => {
      this.next = null
      this.drain()
    })
  }

  end(): void {
    this.ended = true
    this.next?.cancel()
    for (const tasks of [this.begun, ...Object.values(this.waiting)]) for (const task of tasks.splice(0)) task.dropped()
  }

  private get hasTasks(): boolean {
    const { urgent, broker, client } = this.waiting
    return this.begun.length + urgent.length + broker.length + client.length > 0
  }

  private get isBlocked(): boolean {
    return this.begun.length > 0 && this.deps.mustWait()
  }

  private get isTurnFull(): boolean {
    if (this.turnStart === null) return false
    return this.deps.work() - this.turnStart + this.tasksInTurn >= LIMITS.decisionPartitions
  }

  private drain(): void {
    while (this.hasTasks && !this.isTurnFull && !this.isBlocked) {
      this.run(this.begun.shift() ?? this.take())
      if (this.begun.length > 0) return
    }
  }

  private take(): Task {
    const { waiting, served } = this
    if (waiting.broker.length === 0 || waiting.client.length === 0) served.broker = served.client = 0
    const isClientNext = waiting.client.length > 0 && served.client <= served.broker
    this.kind = waiting.urgent.length > 0 ? 'urgent' : isClientNext ? 'client' : 'broker'
    const task = waiting[this.kind].shift() as Task
    this.bytes -= task.bytes
    return task
  }

  private run(task: Task): void {
    this.beginTurn()
    this.tasksInTurn++
    this.isRunning = true
    const before = this.deps.work()
    try {
      this.step(task)
    } finally {
      this.isRunning = false
      this.served[this.kind] += this.deps.work() - before + 1
    }
  }

  private step(task: Task): void {
    if (!task.run()) return
    if (this.ended) task.dropped()
    else this.begun.unshift(task)
  }

  private beginTurn(): void {
    if (this.turnStart !== null) return
    this.turnStart = this.deps.work()
    this.deps.timers.endOfTurn(() => {
      this.turnStart = null
      this.tasksInTurn = 0
      this.resume()
    })
  }
}
