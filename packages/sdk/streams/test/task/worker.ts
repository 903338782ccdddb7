import { json, text } from '@millrace/client'
import type { App } from '@millrace/streams'
import { expect } from 'vitest'
import { scanInMemory } from '../../src/task/key-scan.ts'
import { inOrder, type StoredValue } from '../../src/task/store.ts'
import type { GracePeriodHistory, OutputRecord, TaskCommit } from '../../src/task/task-options.ts'
import { Task } from '../../src/task/task.ts'
import { NO_LIMITS } from '../../src/task/topic-limits.ts'

/** A fake worker that hosts one task. It holds the task's database and output records. */
export class Worker {
  readonly sent: OutputRecord[] = []
  task: Task
  private app: App
  readonly database = new Map<string, StoredValue>()
  private times: TaskCommit['times'] = {}
  private offset = 0
  /** How many timers may fire in a call. */
  timersAtOnce = Infinity
  /** Whether a crash can occur after a commit's changes are written but before its offsets are. */
  mayRepeat = false
  /** The size limit of the changelogs, against which the next task checks each value. */
  maxBytes = Infinity
  readonly warnings: string[] = []

  constructor(app: App) {
    this.app = app
    this.task = this.start()
  }

  /** Starts a task from the committed state, optionally with another version of the program. */
  start(app: App = this.app, gracePeriods: GracePeriodHistory = {}): Task {
    this.app = app
    const [subTopology] = this.app.topology().parts
    if (subTopology === undefined) throw new Error('the topology is empty')
    this.task = new Task({
      application: this.app.name,
      subTopology,
      partition: 0,
      now: 0,
      trustsTimestamps: true,
      idleMs: 10_000,
      cacheBytes: 400,
      writers: {},
      gracePeriods,
      mayRepeat: this.mayRepeat,
      checksState: this.maxBytes < Infinity,
      times: this.times,
      host: {
        limits: () => ({ ...NO_LIMITS, maxBytes: this.maxBytes }),
        warn: (message) => this.warnings.push(message),
        read: (store, key) => this.database.get(`${store} ${Buffer.from(key).toString('latin1')}`),
        keys: (store, range) => {
          const own = [...this.database.keys()].filter((key) => key.startsWith(`${store} `))
          return scanInMemory(
            own.map((key) => key.slice(store.length + 1)),
            range,
          )
        },
        global: () => expect.unreachable(),
        mustPause: () => --this.timersAtOnce <= 0,
        send: (record) => this.sent.push(record),
        failed: (error) => {
          throw error
        },
      },
    })
    return this.task
  }

  /** Deletes the entries of a store whose keys have this prefix. */
  clear(store: string, prefix = ''): void {
    for (const key of this.database.keys()) if (key.startsWith(`${store} ${prefix}`)) this.database.delete(key)
  }

  process(key: string, value: unknown, timestamp = 0, topic = 'in'): void {
    this.task.process({
      topic,
      partition: 0,
      offset: this.offset++,
      key: text.encode(key),
      value: json().encode(value),
      timestamp,
      headers: [],
    })
  }

  /**
   * Commits the task. With `hasOffsets: false`, it simulates a crash before the offsets and their watermarks are
   * written. `written` then limits the changes, in the order of a commit without transactions.
   */
  commit({ hasOffsets = true, written = Infinity } = {}): TaskCommit {
    const commit = this.task.commit()
    for (const { store, key, value, timestamp } of inOrder(commit.changes).flat().slice(0, written)) {
      const at = `${store} ${Buffer.from(key).toString('latin1')}`
      if (value === null) this.database.delete(at)
      else this.database.set(at, { value, timestamp })
    }
    if (!hasOffsets) return commit
    this.times = commit.times
    this.task.written()
    return commit
  }

  get results(): unknown[] {
    return this.sent.splice(0).map(({ value }) => json().decode(value ?? text.encode('null')))
  }
}
